// Decides whether a client keeps its process alive, and closes the clients of a process that has finished.
import type { ClientEvent } from "./events.js";
import { holdProcess } from "./timing.js";

type Listener = (event: ClientEvent) => unknown;

/** A registered symbol, because a provider and its client may come from different copies of this package. */
const PASSIVE = Symbol.for("hoistflags.passiveListener");

/** Marks a listener of the SDK itself, which must not keep the process alive. */
export function passive(listener: Listener): Listener {
  return Object.assign((event: ClientEvent) => listener(event), { [PASSIVE]: true });
}

/** The close functions of all open clients. They share one listener, because Node warns about more than ten. */
const closers = new Set<() => void>();

function closeAll(): void {
  for (const close of closers) close();
}

/** Ties one connected client to its process; see the option `autoClose`. */
export class Lifetime {
  readonly #holds = new Set<() => void>();

  constructor(
    private readonly close: () => void,
    private readonly autoClose: boolean | undefined,
  ) {
    if (closers.size === 0) process.on("beforeExit", closeAll);
    closers.add(close);
    if (autoClose === false) this.#holds.add(holdProcess());
  }

  /** Keeps the process alive for a listener, and returns the function that ends that. */
  holdFor(listener: Listener): (() => void) | undefined {
    if (this.autoClose || Object.hasOwn(listener, PASSIVE) || !closers.has(this.close)) return undefined;
    const release = holdProcess();
    this.#holds.add(release);
    return () => {
      release();
      this.#holds.delete(release);
    };
  }

  /** Lets the process exit, because the client is closing. */
  end(): void {
    for (const release of this.#holds) release();
    closers.delete(this.close);
    if (closers.size === 0) process.off("beforeExit", closeAll);
  }
}
