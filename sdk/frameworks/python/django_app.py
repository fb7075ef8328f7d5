from typing import Any

from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse, HttpResponseBase, HttpResponseRedirect, StreamingHttpResponse
from django.urls import path

from cases import STATUSES, flags, stream_lines, work


def handle(_: HttpRequest, name: str) -> HttpResponseBase:
    work(name)
    if name == "redirect":
        return HttpResponseRedirect("/ok")
    if name.startswith("stream"):
        return StreamingHttpResponse(stream_lines(name))
    return HttpResponse(name, status=STATUSES.get(name, 200))


def handler500(request: HttpRequest) -> HttpResponse:
    return HttpResponse("sorry", status=200 if request.path == "/signalled-exception" else 500)


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], SECRET_KEY="test")
urlpatterns = [path("<name>", handle)]
application = get_wsgi_application()
application = flags.wsgi_middleware(application)
django_application = flags.asgi_middleware(get_asgi_application())


async def asgi_application(scope: Any, receive: Any, send: Any) -> None:
    if scope["type"] != "lifespan":
        await django_application(scope, receive, send)
        return
    await receive()
    await send({"type": "lifespan.startup.complete"})
    await receive()  # returns after the last request
    await flags.aclose()
    await send({"type": "lifespan.shutdown.complete"})
