"""The examples of the Python guide run as printed, apart from the timeout of the start."""

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from support import PATIENCE, ROOT, Hoist, Scripted, fetch

DJANGO_PROJECT = """
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"])
urlpatterns = [path("", lambda _: HttpResponse(b"%d" % features.flags.boolean("payments-v2", False)))]
application = get_wsgi_application()
"""


def examples(heading: str, timeout: float = PATIENCE) -> list[str]:
    section = (ROOT / "docs/guides/sdk-python.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    blocks = re.findall(r"(?s)```python\n(.*?)```", section.replace("timeout=3", f"timeout={timeout}"))
    assert "://" not in "".join(blocks)
    return blocks


def run(code: str, folder: Path, addr: str, token: str) -> str:
    environment = os.environ | {"HOIST_ADDR": addr, "HOIST_TOKEN": token}
    return subprocess.check_output([sys.executable, "-c", code], cwd=folder, env=environment, text=True, timeout=PATIENCE)


def test_guide_examples_run_with_and_without_a_server(hoist: Hoist, scripted: Scripted) -> None:
    hoist.run("segment add beta-testers user-1")
    for addr, timeout, want in [(hoist.addr, PATIENCE, "the new checkout\nTrue\n"), (scripted.addr, 0, "False\n")]:
        code = examples("Evaluating a flag", timeout)[0] + examples("OpenFeature")[0]
        assert run(f"{code}print(on)", hoist.home, addr, hoist.token) == want
    hoist.run("export --format sdk -f flags.json --from", ROOT / "examples/shop")
    code = f"Shop = lambda flags: flags\n{examples('Testing')[0]}print(shop.boolean('new-checkout', False))"
    assert run(code, hoist.home, "", "") == "True\n"


@pytest.mark.parametrize("heading", ["Evaluating a flag", "Django"])
def test_guide_setup_needs_exactly_one_source(hoist: Hoist, heading: str) -> None:
    hoist.run("export --format sdk -f flags.json --from", ROOT / "examples/shop")
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("HOIST_")}

    def start(**variables: str) -> str:
        command = [sys.executable, "-c", f"{examples(heading)[0]}print(flags.integer('cart.max-items', 0))"]
        result = subprocess.run(command, cwd=hoist.home, env=inherited | variables, capture_output=True, text=True, check=False)
        return (result.stderr if result.returncode else result.stdout).splitlines()[-1]

    assert start(FLAGS_FILE="flags.json") == "99"
    assert re.match("ValueError: addr .* set offline_file", start())
    assert "cannot be combined" in start(FLAGS_FILE="flags.json", HOIST_ADDR=hoist.addr)


@pytest.mark.parametrize(("server", "bind"), [("gunicorn", "--bind=fd://"), ("uvicorn", "--fd=")])
def test_guide_django_closes_the_client_at_sigterm(hoist: Hoist, server: str, bind: str) -> None:
    features, wsgi, asgi = examples("Django")
    (hoist.home / "shop").mkdir()
    (hoist.home / "shop/features.py").write_text(features)
    (hoist.home / "shop/main.py").write_text(DJANGO_PROJECT + (wsgi if server == "gunicorn" else asgi))
    environment = os.environ | {"HOIST_ADDR": hoist.addr, "HOIST_TOKEN": hoist.token, "HOME": str(hoist.home)}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", server, f"{bind}{listener.fileno()}", "shop.main:application"]
        with subprocess.Popen(command, cwd=hoist.home, env=environment, pass_fds=[listener.fileno()]) as process:
            try:
                assert fetch(f"http://127.0.0.1:{listener.getsockname()[1]}") == "1"
            finally:
                process.terminate()
    assert "payments-v2: 1 evaluation" in hoist.run("flag usage payments-v2")
    assert "shop on" not in hoist.run("clients")
