"""The Python client of coord. `coord manual python` shows its guide."""

import importlib
import typing

from ._client import Client
from ._config import Config
from ._errors import CoordError, GrantLostError, OutcomeUnknownError
from ._grant import Grant, Item, Run
from ._recipes import Registration
from ._values import Event, Instance, Leader, Node
from ._watch import Watch

__all__ = [
    "Client",
    "Config",
    "CoordError",
    "Event",
    "Grant",
    "GrantLostError",
    "Instance",
    "Item",
    "Leader",
    "Node",
    "OutcomeUnknownError",
    "Registration",
    "Run",
    "Watch",
]

if typing.TYPE_CHECKING:
    from . import aio as aio
else:

    def __getattr__(name: str) -> object:
        """Imports asyncio only for the programs that use it."""
        if name != "aio":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return importlib.import_module(".aio", __name__)
