import signal
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import coordkv


class Hello(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"hello\n")


address = "127.0.0.1"  # where clients reach this machine
server = ThreadingHTTPServer((address, 0), Hello)
port = server.server_port
threading.Thread(target=server.serve_forever, daemon=True).start()

signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # leaves the block, which deregisters

try:
    with coordkv.Client() as client:
        client.register("web", id=f"{address}:{port}", address=address, port=port)
        print("instances:", [f"{i.address}:{i.port}" for i in client.instances("web")], flush=True)
        threading.Event().wait()  # until the signal
finally:
    time.sleep(1)  # serves the clients that haven't noticed yet
