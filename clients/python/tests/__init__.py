"""Tests without a cluster. README.md names the command for those with one."""

import logging

logging.getLogger("coordkv").addHandler(logging.NullHandler())
