import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, Request
from fastapi.responses import RedirectResponse, Response, StreamingResponse
from starlette.middleware.base import RequestResponseEndpoint
from starlette.types import Receive, Scope, Send

from cases import STATUSES, HandledError, evaluate, flags, stream_lines, work

if monitored := "MONITORED" in os.environ:
    import sentry_sdk

    sentry_sdk.init(dsn="", spotlight=False, traces_sample_rate=1)  # without a DSN, it sends nothing


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    yield
    await flags.aclose()


app = FastAPI(lifespan=lifespan)
app.add_middleware(flags.asgi_middleware)
evaluated = asyncio.Event()

if monitored:
    from opentelemetry.instrumentation.fastapi import FastAPIInstrumentor
    from opentelemetry.sdk.trace import TracerProvider

    FastAPIInstrumentor.instrument_app(app, tracer_provider=TracerProvider())  # without an exporter, it sends nothing

    @app.middleware("http")
    async def pass_through(request: Request, call_next: RequestResponseEndpoint) -> Response:
        return await call_next(request)


@app.exception_handler(HandledError)
def show_handled_error(_: Request, __: Exception) -> Response:
    flags.fail_request()
    return Response("sorry")


@app.get("/server-timeout")
async def never_respond() -> None:
    evaluate("server-timeout")
    evaluated.set()
    await asyncio.Event().wait()


@app.get("/cancelled-task")
async def await_cancelled_task() -> None:
    evaluate("cancelled-task")
    task = asyncio.create_task(asyncio.Event().wait())
    task.cancel()
    await task


@app.get("/{name}")
def handle(name: str) -> Response:
    work(name)
    if name == "redirect":
        return RedirectResponse("/ok", 302)
    return StreamingResponse(stream_lines(name)) if name.startswith("stream") else Response(name, STATUSES.get(name, 200))


async def application(scope: Scope, receive: Receive, send: Send) -> None:
    """Add a timeout, which uvicorn lacks."""
    if scope.get("path") != "/server-timeout":
        await app(scope, receive, send)
        return
    request = asyncio.create_task(app(scope, receive, send))
    await evaluated.wait()
    try:
        await asyncio.wait_for(request, 0)
    except asyncio.TimeoutError:
        await Response(status_code=503)(scope, receive, send)
