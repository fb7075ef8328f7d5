"""hoist's Python SDK beside the official ones of LaunchDarkly, Unleash and GrowthBook: make bench-python.

Each has the flags and users of bench/gosdk. The others count nothing; hoist follows a real server, with default settings and a rollout.
"""

import gc
import json
import statistics
import subprocess
import sys
import tempfile
import time
import tracemalloc
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

import ldclient
from growthbook import GrowthBook
from hoistflags import Client
from hoistflags.openfeature import HoistProvider
from ld_openfeature import LaunchDarklyProvider
from ldclient.integrations import Files
from openfeature import api
from openfeature.evaluation_context import EvaluationContext
from openfeature.provider import FeatureProvider
from openfeature.provider.no_op_provider import NoOpProvider
from UnleashClient import UnleashClient
from UnleashClient.cache import FileCache

Definition = dict[str, object]

ROUNDS = 21
ROUND = 0.01  # seconds
FLAGS = [
    "static",
    "five-rules",
    "split",
    "segment",
]  # of the five rules, the last matches
OTHER_FLAGS = [f"flag-{n}" for n in range(1000)]
ROLLING = OTHER_FLAGS[0]
COUNTRIES = ["DE", "FR", "ES", "IT", "NL"]
MEMBERS = [f"user-{n}" for n in range(10_000)]
USERS = MEMBERS[49::50]


@dataclass(frozen=True)
class Row:
    """One way to call an SDK."""

    sdk: str
    context: str
    call: Callable[[str, str], object]  # returns a flag's value for a user
    around: Callable[[], AbstractContextManager[None]] = (
        nullcontext  # encloses a round of calls
    )


def plain_rows[C](
    sdk: str, new_context: Callable[[str], C], evaluate: Callable[[str, C], object]
) -> list[Row]:
    known = new_context(USERS[-1])
    return [
        Row(sdk, "reused", lambda key, _: evaluate(key, known)),
        Row(sdk, "new", lambda key, user: evaluate(key, new_context(user))),
    ]


def open_feature_row(sdk: str, provider: FeatureProvider) -> Row:
    api.set_provider_and_wait(provider, sdk)
    client = api.get_client(sdk)

    def call(key: str, user: str) -> bool:
        return client.get_boolean_value(
            key,
            False,
            EvaluationContext(
                user, {"plan": "pro", "country": "NL", "age": 30, "beta": True}
            ),
        )

    return Row(sdk, "new, through OpenFeature", call)


def hoist_flag(key: str, shape: str) -> Definition:
    def rule(name: str, clause: Definition) -> Definition:
        return {"id": name, "if": [clause], "then": {"variant": "on"}}

    shapes: dict[str, Definition] = {
        "off": {},
        "static": {"default": {"variant": "on"}},
        "five-rules": {
            "rules": [
                rule(
                    c.lower(), {"attribute": "country", "operator": "in", "values": [c]}
                )
                for c in COUNTRIES
            ]
        },
        "split": {
            "default": {
                "split": {
                    "weights": [
                        {"variant": variant, "weight": 50_000}
                        for variant in ("on", "off")
                    ]
                }
            }
        },
        "segment": {
            "rules": [rule("members", {"operator": "segment", "values": ["members"]})]
        },
    }
    common = {
        "type": "boolean",
        "enabled": True,
        "off": "off",
        "default": {"variant": "off"},
    }
    return {
        "key": key,
        "variants": [{"key": "on", "value": True}, {"key": "off", "value": False}],
        **common,
        **shapes[shape],
    }


@contextmanager
def hoist_server(folder: Path, definitions: Definition) -> Iterator[str]:
    file = folder / "flags.json"
    file.write_text(json.dumps(definitions))
    command = [
        sys.argv[1],
        "dev",
        str(file),
        "--http=127.0.0.1:0",
        "--insecure-no-auth",
        "--stop-with-stdin",
    ]
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(
            command,
            env={"HOME": str(folder)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
        ) as server,
    ):
        if not server.stdout or not (line := server.stdout.readline()):
            sys.exit((folder / "log").read_text())
        yield line.decode().split()[-1]


def start_rollout(folder: Path, addr: str, client: Client) -> None:
    """Start a rollout that counts requests, and wait until the client serves it."""

    def label() -> str:
        with client.count_request():
            return client.boolean_details(ROLLING, False, {"targetingKey": "ann"}).label

    label()
    client.flush()
    command = [sys.argv[1], "rollout", "start", ROLLING, "--hold", "24h"]
    subprocess.run(
        command,
        env={"HOME": str(folder), "HOIST_ADDR": addr},
        check=True,
        capture_output=True,
    )
    while not label():
        time.sleep(0.01)
    if not label().endswith("+requests"):
        sys.exit("the rollout does not count requests")


def hoist_rows(client: Client) -> list[Row]:
    def new_context(user: str) -> Definition:
        return {
            "targetingKey": user,
            "plan": "pro",
            "country": "NL",
            "age": 30,
            "beta": True,
        }

    reused, new = plain_rows(
        "hoist", new_context, lambda key, context: client.boolean(key, False, context)
    )
    in_request = Row(
        "hoist", "new, in a request", new.call, client.count_request
    )  # the scope that the middleware opens too
    return [reused, new, in_request, open_feature_row("hoist", HoistProvider(client))]


def launchdarkly_rows(folder: Path) -> list[Row]:
    def rule(name: str, clause: Definition) -> Definition:
        return {"id": name, "variation": 0, "clauses": [clause]}

    def new_context(user: str) -> ldclient.Context:
        return (
            ldclient.Context.builder(user)
            .set("plan", "pro")
            .set("country", "NL")
            .set("age", 30)
            .set("beta", True)
            .build()
        )

    shapes: dict[str, Definition] = {
        **{key: {} for key in OTHER_FLAGS},
        "static": {"fallthrough": {"variation": 0}},
        "five-rules": {
            "rules": [
                rule(c, {"attribute": "country", "op": "in", "values": [c]})
                for c in COUNTRIES
            ]
        },
        "split": {
            "fallthrough": {
                "rollout": {
                    "variations": [{"variation": n, "weight": 50_000} for n in (0, 1)]
                }
            }
        },
        "segment": {
            "rules": [
                rule(
                    "members",
                    {"attribute": "", "op": "segmentMatch", "values": ["members"]},
                )
            ]
        },
    }
    common = {
        "version": 1,
        "on": True,
        "salt": "salt",
        "variations": [True, False],
        "fallthrough": {"variation": 1},
    }
    flags = {key: {"key": key, **common, **shape} for key, shape in shapes.items()}
    file = folder / "launchdarkly.json"
    file.write_text(
        json.dumps(
            {
                "flags": flags,
                "segments": {
                    "members": {"key": "members", "version": 1, "included": MEMBERS}
                },
            }
        )
    )
    config = ldclient.Config(
        "none",
        update_processor_class=Files.new_data_source([str(file)]),
        send_events=False,
        diagnostic_opt_out=True,
    )
    provider = LaunchDarklyProvider(config)
    through_open_feature, client = (
        open_feature_row("LaunchDarkly", provider),
        provider.client,
    )
    return [
        *plain_rows(
            "LaunchDarkly",
            new_context,
            lambda key, context: client.variation(key, context, False),
        ),
        through_open_feature,
    ]


def unleash_rows(folder: Path, addr: str) -> list[Row]:
    def listed(attribute: str, values: list[str]) -> Definition:
        return {
            "name": "default",
            "constraints": [
                {"contextName": attribute, "operator": "IN", "values": values}
            ],
        }

    def new_context(user: str) -> Definition:
        return {
            "userId": user,
            "properties": {"plan": "pro", "country": "NL", "age": "30", "beta": "true"},
        }

    shapes: dict[str, list[Definition]] = {
        **{key: [{"name": "default"}] for key in ["static", *OTHER_FLAGS]},
        "five-rules": [listed("country", [country]) for country in COUNTRIES],
        "split": [
            {
                "name": "flexibleRollout",
                "parameters": {
                    "rollout": "50",
                    "stickiness": "userId",
                    "groupId": "split",
                },
            }
        ],
        "segment": [listed("userId", MEMBERS)],
    }
    cache = FileCache("bench", directory=str(folder))
    cache.bootstrap_from_dict(
        {
            "version": 2,
            "features": [
                {"name": key, "enabled": True, "strategies": s}
                for key, s in shapes.items()
            ],
        }
    )
    # It demands an address, but is never started and answers from the cache.
    client = UnleashClient(
        addr, "bench", cache=cache, disable_metrics=True, disable_registration=True
    )
    return plain_rows("Unleash", new_context, client.is_enabled)


def growthbook_rows() -> list[Row]:
    """Its context is the state of a client. Replacing the attributes is cheaper than the client for each request that its guide shows."""

    def attributes(user: str) -> Definition:
        return {"id": user, "plan": "pro", "country": "NL", "age": 30, "beta": True}

    def call(key: str, user: str) -> bool:
        changing.set_attributes(attributes(user))
        return changing.is_on(key)

    features = {
        **{key: {"defaultValue": True} for key in ["static", *OTHER_FLAGS]},
        "five-rules": {
            "defaultValue": False,
            "rules": [
                {"condition": {"country": country}, "force": True}
                for country in COUNTRIES
            ],
        },
        "split": {
            "defaultValue": False,
            "rules": [{"force": True, "coverage": 0.5, "hashAttribute": "id"}],
        },
        "segment": {
            "defaultValue": False,
            "rules": [{"condition": {"id": {"$in": MEMBERS}}, "force": True}],
        },
    }
    known, changing = (
        GrowthBook(attributes=attributes(USERS[-1]), features=features),
        GrowthBook(features=features),
    )
    return [
        Row("GrowthBook", "reused", lambda key, _: known.is_on(key)),
        Row("GrowthBook", "new", call),
    ]


def check(row: Row, key: str) -> None:
    """Check the results, so that no SDK is fast by being wrong."""
    fraction = sum(row.call(key, user) is True for user in USERS) / len(USERS)
    is_right = (
        row.context == "reused" or abs(fraction - 0.5) < 0.15
        if key == "split"
        else fraction == 1
    )
    if not is_right:
        sys.exit(f"{row.sdk}, {row.context}: {key} is true for {fraction} of the users")


def time_call(row: Row, key: str) -> float:
    """Return the nanoseconds of the thread's CPU time for one call."""
    call, calls, began = row.call, 0, time.thread_time()
    with row.around():
        while time.thread_time() - began < ROUND:
            for user in USERS:
                call(key, user)
            calls += len(USERS)
    return (time.thread_time() - began) / calls * 1e9


def print_table(rows: list[Row], in_request: Row) -> None:
    times: dict[tuple[Row, str], list[float]] = {
        (row, key): [] for row in rows for key in FLAGS
    } | {(in_request, ROLLING): []}
    for _ in range(ROUNDS):
        for (row, key), samples in times.items():
            samples.append(time_call(row, key))
    figures = {
        cell: f"{statistics.median(samples):,.0f}" for cell, samples in times.items()
    }
    print(
        f"| Python {sys.version.split()[0]} | context | {', ns | '.join(FLAGS)}, ns |\n|---|---|{'--:|' * len(FLAGS)}"
    )
    for row in rows:
        print(
            f"| {row.sdk} | {row.context} | {' | '.join(figures[row, key] for key in FLAGS)} |"
        )
    print(
        f"\nIn a request, the flag of the running rollout takes {figures[in_request, ROLLING]} ns."
    )


def compare(folder: Path) -> None:
    flags = [hoist_flag(key, key) for key in FLAGS] + [
        hoist_flag(key, "off") for key in OTHER_FLAGS
    ]
    with (
        hoist_server(
            folder,
            {"flags": flags, "segments": [{"key": "members", "include": MEMBERS}]},
        ) as addr,
        ExitStack() as stack,
    ):
        client = stack.enter_context(Client(addr))
        stack.callback(api.shutdown)
        client.wait_ready()
        start_rollout(folder, addr, client)
        hoist = hoist_rows(client)
        rows = [
            *hoist,
            *launchdarkly_rows(folder),
            *unleash_rows(folder, addr),
            *growthbook_rows(),
        ]
        for row in rows:
            for key in FLAGS:
                check(row, key)
        print_table(
            [
                *rows,
                open_feature_row("a provider that returns a constant", NoOpProvider()),
            ],
            hoist[2],
        )


def start(folder: Path) -> None:
    print(
        "\n| 10,000 flags: a third each static, with five rules, with a split | |\n|---|---:|"
    )
    with hoist_server(
        folder,
        {"flags": [hoist_flag(f"flag-{n}", FLAGS[n % 3]) for n in range(10_000)]},
    ) as addr:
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
            print(
                f"| memory of Python's objects | {held / 1e6:.0f} MB, {peak / 1e6:.0f} MB during the start |"
            )


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: evaluators.py PATH_OF_HOIST")
    for measure in (compare, start):
        with tempfile.TemporaryDirectory() as temporary:
            measure(Path(temporary))
