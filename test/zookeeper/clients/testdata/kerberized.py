"""Logs in with Kerberos for kerberos_test.go, which describes the command "use". The argument is the connect string."""
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss
from kazoo.retry import KazooRetry
from kazoo.security import make_acl

client = KazooClient(sys.argv[1], timeout=40, sasl_options={"mechanism": "GSSAPI"}, connection_retry=KazooRetry(max_tries=-1, max_delay=1))
client.start(timeout=180)
session = client.client_id[0]


def use(path):
    while True:
        try:
            if not client.exists(path):
                client.create(path, acl=[make_acl("auth", "", all=True)], ephemeral=True)
            assert client.set(path, b"").ephemeralOwner == session
            return client.get_acls(path)[0][0].id.id
        except ConnectionLoss:
            continue


for line in sys.stdin:
    print(use(line.split()[1]), flush=True)
