from flask import Flask
from points import add_points, explain

import coordkv

client = coordkv.Client()
config = client.config("points")

app = Flask(__name__)
app.register_error_handler(coordkv.CoordError, explain)


@app.post("/points/<int:user>")
def add(user: int) -> str:
    with client.lock(f"user-{user}", wait=5) as grant:
        return str(add_points(client, grant, user, int(config.values.get("step", "1"))))
