"""The Python application of the benchmark; see `application` in ../measure.go."""

import os
import sys
import threading
import time

from hoistflags import Client

USER = {"targetingKey": "user0-00250000", "country": "DE"}


def report(name: str, number: float) -> None:
    print(name, number, flush=True)


def watch(client: Client) -> None:
    on, f0, before = None, None, time.time()
    while True:
        next_on, next_f0, now = client.boolean("switch", True, USER), client.boolean("f0", False, USER), time.time()
        if now - before > 0.003:
            report("pause", (now - before) * 1000)
        if next_on != on:
            report("on" if next_on else "off", now * 1000)
        if next_f0 != f0:
            report("f0", int(next_f0))
        on, f0, before = next_on, next_f0, now
        time.sleep(0.001)


def time_batch(client: Client, size: int) -> None:
    began = time.perf_counter()
    for _ in range(size):
        if not client.boolean("f0", False, USER):
            raise AssertionError("f0 is off")
    report("evaluation", (time.perf_counter() - began) * 1e9 / size)


def main() -> None:
    began = time.perf_counter()
    with Client("http://" + os.environ["HOIST_ADDR"], token=os.environ["HOIST_TOKEN"]) as client:
        client.wait_ready(120)
        client.boolean("f0", False, USER)
        report("start", (time.perf_counter() - began) * 1000)
        for command in sys.stdin:
            if command == "watch\n":
                threading.Thread(target=watch, args=(client,), daemon=True).start()
            else:
                for _ in range(20):
                    time_batch(client, 10_000)
    os._exit(0)  # freeing 90,000 flags one by one takes seconds


main()
