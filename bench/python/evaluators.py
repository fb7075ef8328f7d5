"""hoist's Python SDK beside the official ones of LaunchDarkly, Unleash and GrowthBook: make bench-python.

Each is asked through its public getter, with a context made beforehand, among 1,000 flags. The others send no events or metrics.
"""

import gc
import json
import subprocess
import sys
import tempfile
import time
import timeit
import tracemalloc
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from importlib.metadata import version
from pathlib import Path

import ldclient
from growthbook import GrowthBook
from hoistflags import Client
from ldclient.integrations import Files
from UnleashClient import UnleashClient
from UnleashClient.cache import FileCache

Ask = Callable[[str], Callable[[], object]]  # gives the call that evaluates a flag
Definition = dict[str, object]

QUESTIONS = ["static", "five-rules", "split", "list-of-10000"]
STATIC = ["static", *(f"flag-{n}" for n in range(1000 - len(QUESTIONS)))]
COUNTRIES = ["DE", "FR", "ES", "IT", "NL"]
USERS = [f"user-{n}" for n in range(10_000)]
USER, COUNTRY = USERS[-1], COUNTRIES[-1]


def hoist_flag(key: str, shape: str) -> Definition:
    def rule(name: str, attribute: str, values: list[str]) -> Definition:
        return {"id": name, "if": [{"attribute": attribute, "operator": "in", "values": values}], "then": {"variant": "on"}}

    shapes: dict[str, Definition] = {
        "static": {"default": {"variant": "on"}},
        "five-rules": {"rules": [rule(country.lower(), "country", [country]) for country in COUNTRIES]},
        "split": {"default": {"split": {"weights": [{"variant": variant, "weight": 50_000} for variant in ("on", "off")]}}},
        "list-of-10000": {"rules": [rule("listed", "targetingKey", USERS)]},
    }
    variants = [{"key": "on", "value": True}, {"key": "off", "value": False}]
    return {"key": key, "type": "boolean", "enabled": True, "variants": variants, "default": {"variant": "off"}, **shapes[shape]}


@contextmanager
def hoist_server(folder: Path, flags: list[Definition]) -> Iterator[str]:
    file = folder / "flags.json"
    file.write_text(json.dumps({"flags": flags}))
    command = [sys.argv[1], "dev", str(file), "--http=127.0.0.1:0", "--insecure-no-auth", "--stop-with-stdin"]
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(command, env={"HOME": str(folder)}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log) as server,
    ):
        if not server.stdout or not (line := server.stdout.readline()):
            sys.exit((folder / "log").read_text())
        yield line.decode().split()[-1]


def hoist(addr: str, stack: ExitStack) -> Ask:
    client = stack.enter_context(Client(addr))
    client.wait_ready()
    return lambda key: partial(client.boolean, key, False, {"targetingKey": USER, "country": COUNTRY})


def launchdarkly(folder: Path, stack: ExitStack) -> Ask:
    rules = [{"id": c, "variation": 0, "clauses": [{"attribute": "country", "op": "in", "values": [c]}]} for c in COUNTRIES]
    shapes: dict[str, Definition] = {
        **{key: {"fallthrough": {"variation": 0}} for key in STATIC},
        "five-rules": {"rules": rules},
        "split": {"fallthrough": {"rollout": {"variations": [{"variation": n, "weight": 50_000} for n in (0, 1)]}}},
        "list-of-10000": {"targets": [{"variation": 0, "values": USERS}]},
    }
    common = {"version": 1, "on": True, "salt": "salt", "variations": [True, False], "fallthrough": {"variation": 1}}
    file = folder / "launchdarkly.json"
    file.write_text(json.dumps({"flags": {key: {"key": key, **common, **shape} for key, shape in shapes.items()}}))
    config = ldclient.Config("none", update_processor_class=Files.new_data_source([str(file)]), send_events=False, diagnostic_opt_out=True)
    client = stack.enter_context(ldclient.LDClient(config))
    return lambda key: partial(client.variation, key, ldclient.Context.builder(USER).set("country", COUNTRY).build(), None)


def unleash(folder: Path, addr: str) -> Ask:
    def listed(attribute: str, values: list[str]) -> Definition:
        return {"name": "default", "constraints": [{"contextName": attribute, "operator": "IN", "values": values}]}

    shapes: dict[str, list[Definition]] = {
        **{key: [{"name": "default"}] for key in STATIC},
        "five-rules": [listed("country", [country]) for country in COUNTRIES],
        "split": [{"name": "flexibleRollout", "parameters": {"rollout": "50", "stickiness": "userId", "groupId": "split"}}],
        "list-of-10000": [listed("userId", USERS)],
    }
    cache = FileCache("bench", directory=str(folder))
    cache.bootstrap_from_dict({"version": 2, "features": [{"name": key, "enabled": True, "strategies": s} for key, s in shapes.items()]})
    # It demands an address, but is never started and answers from the cache.
    client = UnleashClient(addr, "bench", cache=cache, disable_metrics=True, disable_registration=True)
    return lambda key: partial(client.is_enabled, key, {"userId": USER, "properties": {"country": COUNTRY}})


def growthbook() -> Ask:
    features = {
        **{key: {"defaultValue": True} for key in STATIC},
        "five-rules": {"defaultValue": False, "rules": [{"condition": {"country": country}, "force": True} for country in COUNTRIES]},
        "split": {"defaultValue": False, "rules": [{"force": True, "coverage": 0.5, "hashAttribute": "id"}]},
        "list-of-10000": {"defaultValue": False, "rules": [{"condition": {"id": {"$in": USERS}}, "force": True}]},
    }
    client = GrowthBook(attributes={"id": USER, "country": COUNTRY}, features=features)
    return lambda key: partial(client.is_on, key)


def microseconds(calls: list[Callable[[], object]]) -> list[float]:
    """Return for each call the best of 25 rounds of about 10 ms. They take turns, so that a busy moment hits all alike."""
    counts = [max(1, int(0.01 / min(timeit.repeat(call, number=1, repeat=20)))) for call in calls]
    rounds = [[timeit.timeit(call, number=count) / count * 1e6 for call, count in zip(calls, counts, strict=True)] for _ in range(25)]
    return [min(times) for times in zip(*rounds, strict=True)]


def compare(folder: Path) -> None:
    flags = [hoist_flag(key, "static") for key in STATIC] + [hoist_flag(key, key) for key in QUESTIONS[1:]]
    with hoist_server(folder, flags) as addr, ExitStack() as stack:
        sdks = {
            "hoist": hoist(addr, stack),
            f"LaunchDarkly {version('launchdarkly-server-sdk')}": launchdarkly(folder, stack),
            f"Unleash {version('UnleashClient')}": unleash(folder, addr),
            f"GrowthBook {version('growthbook')}": growthbook(),
        }
        print(f"| µs, Python {sys.version.split()[0]} | {' | '.join(sdks)} |\n|---|{'---:|' * len(sdks)}")
        for question in QUESTIONS:
            for name, ask in sdks.items():
                if (answer := ask(question)()) is not True and (question, answer) != ("split", False):  # hashes differ by design
                    sys.exit(f"{name} answers {answer!r} to {question}")
            times = microseconds([ask(question) for ask in sdks.values()])
            print(f"| {question} | {' | '.join(f'{each:.2f}' for each in times)} |")


def start(folder: Path) -> None:
    print("\n| 10,000 flags: a third each static, with five rules, with a split | |\n|---|---:|")
    with hoist_server(folder, [hoist_flag(f"flag-{n}", QUESTIONS[n % 3]) for n in range(10_000)]) as addr:
        for source in ("a server", "the cache file"):
            began = time.perf_counter()
            with Client(addr, cache_file=folder / "cache") as client:
                client.wait_ready(60)
                print(f"| start from {source} | {time.perf_counter() - began:.2f} s |")
        tracemalloc.start()
        with Client(addr) as client:
            client.wait_ready(60)
            gc.collect()
            held, peak = tracemalloc.get_traced_memory()
            print(f"| memory of Python's objects | {held / 1e6:.0f} MB, {peak / 1e6:.0f} MB during the start |")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: evaluators.py PATH_OF_HOIST")
    for measure in (compare, start):
        with tempfile.TemporaryDirectory() as temporary:
            measure(Path(temporary))
