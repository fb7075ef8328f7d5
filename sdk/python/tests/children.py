"""A program for test_fork.py. Its children end in the way that its last argument names, and it runs until its input ends."""

import multiprocessing
import os
import signal
import subprocess
import sys
import threading

from hoistflags import Client

flags = Client(sys.argv[1], token=sys.argv[2], application="job")
flags.wait_ready(60)


def evaluate(_: int) -> bool:
    flags.wait_current(60)  # the server lists this process from now on
    return flags.boolean("payments-v2", False)


def start_consumer() -> None:
    def consume() -> None:
        threading.main_thread().join()
        evaluate(0)

    threading.Thread(target=consume).start()


def main(ending: str) -> None:
    suspended = 0
    if ending.startswith("pool"):
        with multiprocessing.get_context("spawn" if "spawn" in ending else "fork").Pool(2) as pool:
            pool.map(evaluate, range(6))
            if "join" in ending:
                pool.close()
                pool.join()
    elif ending.startswith("thread"):
        process = multiprocessing.get_context("spawn").Process if "spawn" in ending else multiprocessing.get_context("fork").Process
        worker = process(target=start_consumer)
        worker.start()
        worker.join()
    elif ending == "subprocess":
        subprocess.run(["true"], preexec_fn=lambda: os._exit(threading.active_count() - 1), check=True)
    elif child := os.fork():
        suspended = child if os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1]) else 0
    else:
        evaluate(0)
        if ending == "suspend":
            os.kill(os.getpid(), signal.SIGSTOP)
        elif ending != "exit":
            getattr(flags, ending)()
        os._exit(0)
    print("done", flush=True)
    sys.stdin.read()
    if suspended:
        os.kill(suspended, signal.SIGKILL)
        os.waitpid(suspended, 0)


if __name__ == "__main__":
    main(sys.argv[3])
