"""One shop in each framework, for test_requests.py. Every path evaluates the flag f, and its name selects what happens next."""

import os
import signal
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager

from openfeature import api
from openfeature.evaluation_context import EvaluationContext

from hoistflags import Client
from hoistflags.openfeature import HoistProvider

flags = Client(os.environ["HOIST_ADDR"])
api.set_provider_and_wait(HoistProvider(flags, timeout=60))
urlpatterns: list[object] = []


def handle(action: str) -> str:
    if action == "openfeature":
        return str(api.get_client().get_boolean_value("f", False, EvaluationContext("ann")))
    on = flags.boolean("f", False, {"targetingKey": "ann"})
    if action == "raise":
        raise RuntimeError("a bug")
    if action == "mark":
        flags.fail_request()
    if action.startswith("SIG"):
        signal.raise_signal(signal.Signals[action])
    return str(on)


def stream(action: str) -> Iterator[str]:
    yield "streamed "
    yield handle(action)


def django() -> object:
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import path

    settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], SECRET_KEY="test")
    urlpatterns.append(path("<action>", lambda _, action: HttpResponse(handle(action))))
    urlpatterns.append(path("stream/<action>", lambda _, action: StreamingHttpResponse(stream(action))))
    return flags.wsgi_middleware(get_wsgi_application())


def flask() -> object:
    from flask import Flask

    app = Flask(__name__)
    app.get("/<action>")(handle)
    app.get("/stream/<action>")(stream)
    app.wsgi_app = flags.wsgi_middleware(app.wsgi_app)  # type: ignore[method-assign, assignment]
    return app


def fastapi() -> object:
    from fastapi import FastAPI
    from fastapi.responses import PlainTextResponse, StreamingResponse

    @asynccontextmanager
    async def lifespan(_: FastAPI) -> AsyncIterator[None]:
        yield
        await flags.aclose()

    async def handle_async(action: str) -> str:
        return handle(action)

    app = FastAPI(lifespan=lifespan, default_response_class=PlainTextResponse)
    app.get("/{action}")(handle)
    app.get("/async/{action}")(handle_async)
    app.get("/stream/{action}")(lambda action: StreamingResponse(stream(action)))
    app.add_middleware(flags.asgi_middleware)
    return app
