"""The settings that a client takes from the coord command that runs its program."""

import hashlib
import os
import re
import ssl
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from coordkv._settings import Settings

OUTER, OWN = ("coord-" + 43 * letter for letter in "ab")
# Those of a command without variables of its own.
DIGESTS = ",".join(hashlib.sha256(n * b"\n").hexdigest()[:16] for n in [6, 2])
TLS = {"OUTER_CACERT": "ca", "OUTER_CERT": "cert", "OUTER_CERT_KEY": "key"}


class OuterTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = Path(directory.name)
        for name in ["token", "ca", "cert", "key", "own"]:
            (self.dir / name).write_text(OWN if name == "own" else OUTER)
        os.mkfifo(self.dir / "pipe")

        self.addCleanup(mock.patch.stopall)
        self.create = mock.patch("ssl.create_default_context").start()
        self.warn = mock.patch("coordkv._settings.log.warning").start()

    def settings(self, endpoints, outer, token=None, tls=None, **files):
        files = {"OUTER_TOKEN_FILE": "token", **files}
        variables = {f"COORD_{key}": name and str(self.dir / name) for key, name in files.items()}
        variables["COORD_OUTER_DIGESTS"] = DIGESTS
        self.create.reset_mock()
        with mock.patch.dict(os.environ, variables, clear=True, COORD_OUTER_ENDPOINTS=outer):
            return Settings(endpoints, token, tls)

    def loaded(self):
        """Returns the names of the CA, the certificate and the key that are in use."""
        ca = self.create.call_args and self.create.call_args.kwargs["cafile"]
        chain = self.create.return_value.load_cert_chain.call_args
        return " ".join(Path(file).name for file in [ca, *(chain.args if chain else [])] if file)

    def test_token_goes_only_to_the_endpoints_of_the_command(self):
        outer = "unix:/run/a,c,http://a:7070,http://B:80/coord,http://[::1]:1,http://127.0.0.1:7070"
        for endpoints in ["HTTP://A:7070/", "http://a,http://b:80/coord/", "[::1]:1", None]:
            with self.subTest(endpoints):
                self.assertEqual(self.settings(endpoints, outer).authorization, f"Bearer {OUTER}")
        for endpoints in ["c", "a,c", "a:7071", "https://a", "b:80", "http://b:80/Coord", "a/x"]:
            with self.subTest(endpoints):
                self.assertEqual(self.settings(endpoints, outer).authorization, "")
        self.assertEqual(self.settings(None, "").authorization, "")

    def test_scheme_of_a_bare_endpoint(self):
        for endpoints, files, scheme, applies in [
            ("a", TLS, "https", True),
            ("a", {"OUTER_CERT": "cert"}, "https", True),
            ("a", {"CACERT": "own"}, "https", True),
            ("a", {"OUTER_CACERT": "missing"}, "http", False),
            ("a,b", TLS, "http", False),
            ("b", {**TLS, "CACERT": "own"}, "https", False),
        ]:
            with self.subTest(endpoints, **files):
                settings = self.settings(endpoints, "https://a:7070", **files)
                got = settings.endpoints[0].scheme, bool(settings.authorization)
                self.assertEqual(got, (scheme, applies))

    def test_token_needs_a_scheme_beyond_loopback(self):
        for endpoints in ["a", "localhost,10.0.0.1:80", "127.0.0.1.example", "[fe80::1]"]:
            with self.subTest(endpoints):
                last = re.escape(endpoints.split(",")[-1])
                with self.assertRaisesRegex(ValueError, f"https://{last}, or http://{last} "):
                    self.settings(endpoints, "", token=OWN)
                self.assertEqual(self.settings(endpoints, "").authorization, "")
        with self.assertRaisesRegex(ValueError, "needs a scheme"):
            self.settings("a", "http://a")

        for endpoints in ["http://a", "https://a", "LOCALHOST:1", "127.1.2.3", "[::1]", "0.0.0.0"]:
            self.assertEqual(self.settings(endpoints, "", token=OWN).authorization, f"Bearer {OWN}")
        with_ca = self.settings("a", "", token=OWN, CACERT="ca")
        self.assertEqual(with_ca.endpoints[0].scheme, "https")

    def test_token_variables_must_agree(self):
        def authorization(file, token=None):
            variables = {"COORD_TOKEN": OWN + "\n", "COORD_TOKEN_FILE": str(self.dir / file)}
            with mock.patch.dict(os.environ, variables, clear=True):
                return Settings(None, token, None).authorization

        with self.assertRaisesRegex(ValueError, "different tokens"):
            authorization("token")
        for file in ["own", "missing", "pipe"]:
            self.assertEqual(authorization(file), f"Bearer {OWN}")
        self.assertEqual(authorization("token", OUTER), f"Bearer {OUTER}")

    def test_own_token_replaces_the_whole_identity(self):
        for own in [{"token": OWN}, {"TOKEN_FILE": "own"}]:
            with self.subTest(**own):
                settings = self.settings("a", "https://a", **TLS, **own)
                self.assertEqual(settings.reload_token(), f"Bearer {OWN}")
                self.assertEqual(self.loaded(), "ca")

    def test_tls_files_apply_if_they_can_be_read(self):
        for files, want in [
            ({}, "ca cert key"),
            ({"CACERT": "own"}, "own cert key"),
            ({"CERT": "own"}, "ca own"),
            ({"CERT_KEY": "own"}, "ca own"),
            ({"OUTER_CERT_KEY": ""}, "ca cert"),
            ({"OUTER_CERT_KEY": "missing"}, "ca"),
            ({"OUTER_CERT": "."}, "ca"),
            ({"OUTER_CACERT": "missing"}, "cert key"),
        ]:
            with self.subTest(**files):
                self.settings("a", "https://a", **{**TLS, **files})
                self.assertEqual(self.loaded(), want)

        self.settings("https://b", "https://a", **TLS)
        self.assertEqual(self.loaded(), "")
        self.warn.assert_not_called()

    def test_tls_argument_leaves_only_the_token(self):
        own = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        settings = self.settings("a", "https://a", tls=own, **TLS)
        self.assertEqual((settings.tls(), settings.authorization), (own, f"Bearer {OUTER}"))

    def test_unreadable_token_file_is_ignored(self):
        for name in ["", "missing", ".", "pipe"]:
            with self.subTest(name):
                settings = self.settings("a", "http://a", OUTER_TOKEN_FILE=name)
                settings.token_accepted()
                self.assertEqual(settings.authorization, "")
                self.assertFalse(settings.awaits_token(True))
        self.warn.assert_not_called()

    def test_files_are_read_again_and_may_vanish(self):
        settings = self.settings("a", "https://a", **TLS)
        (self.dir / "token").write_text(OWN)
        self.assertEqual(settings.reload_token(), f"Bearer {OWN}")

        context = settings.tls()
        for name in ["token", "ca"]:
            (self.dir / name).unlink()
        for _ in range(3):
            self.assertEqual((settings.reload_token(), settings.tls()), (f"Bearer {OWN}", context))
        self.warn.assert_called_once()
