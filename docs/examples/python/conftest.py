import socket
import subprocess
from collections.abc import Iterator

import pytest

import coordkv


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> Iterator[coordkv.Client]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    monkeypatch.setenv("COORD_ENDPOINTS", f"http://{address}")

    with subprocess.Popen(["coord", "dev", "--memory", "--listen", address]) as member:
        try:
            with coordkv.Client() as client:
                client.get("/")  # is retried until the member serves
                yield client
        finally:
            member.kill()
