import type { Cache } from "./cache.js";
import type { Events } from "./events.js";
import type { Follower } from "./follower.js";
import type { Replica } from "./replica.js";
import { settlesWithin } from "./timing.js";

export const DEFAULT_CACHE_WAIT_MS = 1000;
/** How long a slow disk may delay the start. */
const FIRST_SAVE_WAIT_MS = 1000;
/** How long closing waits for a server's first response. */
const RENEW_WAIT_MS = 2000;

/** Decides when a client has started. The cache file is a fallback: a server's flags are used if they arrive in time. */
export class Start {
  /** Whether the replica began with the cache file. */
  readonly #restored: boolean;

  constructor(
    private readonly replica: Replica,
    private readonly follower: Follower,
    private readonly events: Events,
    private readonly cacheFile: string,
  ) {
    this.#restored = replica.copy.epoch !== "";
  }

  /** Completes the start. The first save comes before that, because a short-lived process may exit without `close`. */
  async run(cacheWaitMs: number, cache: Cache, save: () => Promise<void>, closing: Promise<void>): Promise<void> {
    const { replica, follower } = this;
    if (cache.otherToken) cacheWaitMs ||= DEFAULT_CACHE_WAIT_MS;
    if (this.#restored && cacheWaitMs === 0) return this.fallBack("cacheWaitMs is 0");
    const decided = Promise.race([follower.synced, closing, ...(this.#restored ? [follower.connectionRefused] : [])]);
    if (!this.#restored) await decided;
    else if (!(await settlesWithin(cacheWaitMs, decided))) return this.fallBack(`no server responded within ${cacheWaitMs} ms`);
    if (!replica.synced) return this.fallBack(follower.allRefused ? "every address refused the connection" : "the client was closed");
    if (cache.isDue(replica, false)) await replica.checking; // the save needs it, and the limit is for the disk
    const saved = save();
    await settlesWithin(FIRST_SAVE_WAIT_MS, saved);
    replica.completeStart();
    await saved;
  }

  /** Completes the start with the current copy, if there is one. Logs the reason if that copy is from the cache file. */
  fallBack(reason: string): void {
    const { replica } = this;
    if (!replica.starting || replica.copy.epoch === "") return;
    if (!replica.synced) {
      const what = `revision ${replica.copy.revision} (${Math.round(replica.ageMs / 1000)} s old)`;
      this.events.log(`serving ${what} from the cache file ${this.cacheFile} until a server responds: ${reason}`);
    }
    replica.completeStart();
  }

  /** Waits briefly for a server. Otherwise a process that starts from the file and exits at once would never renew it. */
  async awaitRenewal(): Promise<void> {
    if (this.#restored) await settlesWithin(RENEW_WAIT_MS, Promise.race([this.follower.synced, this.follower.failed]));
  }
}
