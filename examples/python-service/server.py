"""Shows a checkout by the flag new-checkout, and reports what people buy, for experiments:

hoist dev examples/shop
pip install -r requirements.txt && HOIST_TOKEN=$(hoist token create --kind server) python server.py
curl 'localhost:8083/?user=ann'; curl -X POST 'localhost:8083/buy?user=ann'

With several processes: gunicorn --preload --workers 4 --bind 127.0.0.1:8083 server:app
"""

import os
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qs
from wsgiref.simple_server import make_server

from hoistflags import Client, NotReadyError

# With the cache file, the shop starts with its last known flags while hoist is down.
flags = Client(os.environ.get("HOIST_ADDR", "127.0.0.1:7700"), token=os.environ["HOIST_TOKEN"], cache_file="~/.cache/python-service/flags")
try:
    flags.wait_ready()
except NotReadyError as error:
    print("starting with default flags:", error, flush=True)
flags.subscribe(lambda event: print(event.kind, *event.flags, event.error, flush=True))


@flags.wsgi_middleware  # lets a rollout compare the requests of its variants
def app(request: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    """The shop, as a WSGI application."""
    user = parse_qs(request.get("QUERY_STRING", "")).get("user", ["ann"])[0]
    visitor = {"targetingKey": user, "email": f"{user}@shop.example"}
    start_response("200 OK", [("Content-Type", "text/plain; charset=utf-8")])
    if request["REQUEST_METHOD"] == "POST":
        flags.track("purchase", visitor, 20)
        return [b"thank you\n"]
    checkout = "new" if flags.boolean("new-checkout", False, visitor) else "old"
    return [f"{user}: the {checkout} checkout\n".encode()]


if __name__ == "__main__":
    with make_server("127.0.0.1", int(os.environ.get("PORT", "8083")), app) as server:
        print(f"listening on 127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
