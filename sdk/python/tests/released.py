"""The application that conformance/released/sdk_test.go runs against the previous release: released.py ADDR TOKEN GATE USER..."""

import json
import sys
import time

from hoistflags import Client


def main(addr: str, token: str, gate: str, *users: str) -> None:
    with Client(addr, token=token) as flags:

        def print_values() -> None:
            contexts = {user: {"targetingKey": user} for user in users}
            values = {user: [flags.string("button", "", c), flags.string("audience", "", c)] for user, c in contexts.items()}
            print(json.dumps(values), flush=True)

        with flags.count_request():  # adds a field to every status
            flags.wait_ready(60)
            print_values()
        for user in users:
            flags.track("purchase", {"targetingKey": user}, 1)
        flags.flush(60)
        while flags.boolean(gate, True):
            time.sleep(0.01)
        print_values()


if __name__ == "__main__":
    main(*sys.argv[1:])
