import io
import unittest

from coordkv._progress import read_last_line


class ProgressTest(unittest.TestCase):
    def test_only_the_last_line_is_kept(self):
        last = b'{"event":"failed","problem":"' + 3000 * b"x" + b'"}\n'
        for signs in range(100):
            stream = io.BytesIO(signs * b'{"event":"alive"}\n' + last)
            self.assertEqual(read_last_line(stream), last)
