import contextvars
from concurrent.futures import ThreadPoolExecutor

from flask import Flask, abort, redirect, request
from flask.typing import ResponseReturnValue
from flask_restful import Api, Resource

from cases import STATUSES, HandledError, evaluate, flags, stream_lines, work

app = Flask(__name__)
app.wsgi_app = flags.wsgi_middleware(app.wsgi_app)
pool = ThreadPoolExecutor()


@app.errorhandler(HandledError)
def show_handled_error(_: Exception) -> ResponseReturnValue:
    flags.fail_request()
    return "sorry"


@app.errorhandler(500)
def show_unhandled_error(_: Exception) -> ResponseReturnValue:
    return "sorry", 200 if request.path == "/signalled-exception" else 500


class MissingOrder(Resource):
    """Flask-RESTful sends Flask's exception signal also for expected errors."""

    def get(self, name: str) -> None:
        evaluate(f"restful-{name}")
        if name == "marked":
            flags.fail_request()
        abort(404)


Api(app).add_resource(MissingOrder, "/restful-<name>")


@app.get("/<name>")
def handle(name: str) -> ResponseReturnValue:
    if name == "lost-thread":
        return str(pool.submit(evaluate, name).result())
    if name == "bound-thread":
        return str(pool.submit(contextvars.copy_context().run, work, name).result())
    work(name)
    if name == "redirect":
        return redirect("/ok")
    if name == "invalid-header":
        return name, {"Currency": "€"}
    return stream_lines(name) if name.startswith("stream") else name, STATUSES.get(name, 200)
