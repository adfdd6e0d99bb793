import io

import coordkv
from coordkv._progress import read_last_line

from .fake import FakeCluster


class ProgressTest(FakeCluster):
    def test_only_the_last_line_is_kept(self):
        last = b'{"event":"failed","problem":"' + 3000 * b"x" + b'"}\n'
        for signs in range(100):
            stream = io.BytesIO(signs * b'{"event":"alive"}\n' + last)
            self.assertEqual(read_last_line(stream), last)

    def test_limited_wait_with_small_max_poll_at_members_of_release_0_10(self):
        refusal = coordkv.CoordError("bad_request", 'wait: must be a duration from "0s" to "3s"')
        self.failures["/v1/locks/a?"] = iter([refusal])
        with self.client.lock("a", wait=8):
            self.assertNotIn("wait=", self.requests("/v1/locks/a?")[-1].target)
