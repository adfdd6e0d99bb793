import socket
import threading
import unittest
from unittest import mock

from coordkv._addresses import MAX_AGE, Addresses


def answer(*hosts):
    return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (host, 7070)) for host in hosts]


class AddressesTest(unittest.TestCase):
    def setUp(self):
        self.addCleanup(mock.patch.stopall)
        self.dns = mock.patch("socket.getaddrinfo", return_value=answer("a", "b")).start()
        self.clock = mock.patch("coordkv._addresses.time").start().time
        self.clock.return_value = 0
        mock.patch("coordkv._addresses.DNS_WAIT", 60).start()

        self.addresses = Addresses("coord.example", 7070)
        self.first = self.addresses.get(None)[0]

    def hosts(self):
        return "".join(host for host, _ in self.addresses.get(60))

    def test_only_a_failure_changes_the_order(self):
        self.dns.return_value = answer("b", "a")
        self.assertEqual(self.hosts(), "ab")

        self.addresses.failed(self.first)
        self.dns.return_value = answer("a", "b", "c")
        self.assertEqual(self.hosts(), "cba")

    def test_the_last_answer_serves_for_a_limited_time(self):
        self.dns.side_effect = socket.gaierror(socket.EAI_AGAIN, "DNS is down")
        self.assertEqual(self.hosts(), "ab")

        self.clock.return_value = MAX_AGE
        self.assertRaisesRegex(OSError, "DNS is down", self.hosts)

    def test_the_last_answer_outlasts_no_such_name(self):
        self.dns.side_effect = socket.gaierror(socket.EAI_NONAME, "no such name")
        self.assertEqual(self.hosts(), "ab")

    def test_a_late_answer_serves_the_next_connection(self):
        ready = threading.Event()
        self.dns.side_effect = lambda *_: ready.wait() and answer("c")
        with mock.patch("coordkv._addresses.DNS_WAIT", 0):
            self.assertEqual([self.hosts(), self.hosts()], ["ab", "ab"])

        lookup = self.addresses.refresh()
        ready.set()
        lookup.join()
        self.assertEqual(self.dns.call_count, 2)

        self.dns.side_effect = socket.gaierror(socket.EAI_AGAIN, "DNS is down")
        self.assertEqual(self.hosts(), "c")
