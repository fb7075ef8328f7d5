// Makes a host name with several addresses behave like a round-robin load balancer. Node would always return to the first address, and a
// server that is frozen or cut off from its peers still accepts connections.
import dns, { type LookupAddress } from "node:dns";
import type { LookupFunction, TcpSocketConnectOpts } from "node:net";

/** How long an address that does not respond delays the next one. */
const FALLBACK_MS = 200;
/** The same once no address has responded in time. Node abandons an address when it tries the next, so a slow link needs more. */
const SLOW_FALLBACK_MS = 1000;

/** Begins each connection at the next address of a name. The request keeps its Host, certificate check and proxy. */
export class Dialer {
  #turn = Math.floor(Math.random() * 2 ** 32);
  #fallbackMs = FALLBACK_MS;

  /** Options for `http.request`. Those of the application's agent take precedence. */
  get options(): Pick<TcpSocketConnectOpts, "lookup" | "autoSelectFamilyAttemptTimeout"> {
    return { lookup: this.#lookup, autoSelectFamilyAttemptTimeout: this.#fallbackMs };
  }

  /** Handles the error of a request. */
  recordFailure(error: Error): void {
    const causes = error instanceof AggregateError ? (error.errors as NodeJS.ErrnoException[]) : [];
    if (causes.some(({ code }) => code === "ETIMEDOUT")) this.#fallbackMs = SLOW_FALLBACK_MS;
  }

  readonly #lookup: LookupFunction = (name, options, done) => {
    dns.lookup(name, { ...options, all: true }, (error, found) => {
      if (error) return done(error, []);
      const ordered = rotate(found, this.#turn++);
      if (options.all) done(null, ordered);
      else done(null, ordered[0]!.address, ordered[0]!.family);
    });
  };
}

/** Rotates IPv4 and IPv6 separately, because often only one of them works. The family that the resolver prefers stays first. */
function rotate(found: LookupAddress[], turn: number): LookupAddress[] {
  return [...new Set(found.map(({ family }) => family))].flatMap((family) => {
    // A resolver that rotates the addresses itself could cancel out the turn.
    const sorted = found.filter((other) => other.family === family).sort((a, b) => (a.address < b.address ? -1 : 1));
    return sorted.map((_, i) => sorted[(turn + i) % sorted.length]!);
  });
}
