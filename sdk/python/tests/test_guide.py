"""The examples of the Python guide run as printed, apart from the timeout of the start."""

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

from support import PATIENCE, ROOT, Hoist, Scripted, fetch

DJANGO_STAND_IN = """
def get_asgi_application():
    async def view(scope, receive, send):
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": b"%d" % features.flags.boolean("payments-v2", False)})
    return view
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
    for addr, timeout, want in [(hoist.addr, PATIENCE, "True\n"), (scripted.addr, 0, "False\n")]:
        code = examples("Evaluating a flag", timeout)[0] + examples("OpenFeature")[0]
        assert run(f"{code}print(on)", hoist.home, addr, hoist.token) == want
    hoist.run("export --format sdk -f flags.json --from", ROOT / "examples/shop")
    code = f"Shop = lambda flags: flags\n{examples('Testing')[0]}print(shop.boolean('new-checkout', False))"
    assert run(code, hoist.home, "", "") == "True\n"


def test_guide_lifespan_closes_the_client_under_uvicorn(hoist: Hoist) -> None:
    features, asgi = examples("Django")
    (hoist.home / "shop").mkdir()
    (hoist.home / "shop/features.py").write_text(features)
    (hoist.home / "shop/asgi.py").write_text(DJANGO_STAND_IN + asgi)
    environment = os.environ | {"HOIST_ADDR": hoist.addr, "HOIST_TOKEN": hoist.token}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", "uvicorn", f"--fd={listener.fileno()}", "shop.asgi:application"]
        with subprocess.Popen(command, cwd=hoist.home, env=environment, pass_fds=[listener.fileno()]) as uvicorn:
            try:
                assert fetch(f"http://127.0.0.1:{listener.getsockname()[1]}") == "1"
            finally:
                uvicorn.terminate()
    assert "payments-v2: 1 evaluation" in hoist.run("flag usage payments-v2")
    assert "uvicorn on" not in hoist.run("clients")
