import type { ClientFlags } from "./flags.js";
import type { Config } from "./options.js";

/** The newest position that the page has served. It only moves forward, so that a lagging server cannot undo a kill. */
export class Position {
  /** Unknown before the first flags, and for a bootstrap value without it. */
  #epoch?: string;
  /** The last change that the flags are known to include. */
  #revision = 0;
  /** When the flags were last known to be current, by performance.now(). */
  #confirmedAt = -Infinity;

  /** Returns the position in the format of a change event's etag. A server waits for it before it responds. */
  get etag(): string | undefined {
    return this.#epoch ? `${this.#epoch}.${this.#revision}` : undefined;
  }

  /** Advances to a bootstrap value, and reports whether it may be served. Its age is unknown, so only the page's first counts as current. */
  acceptBootstrap({ metadata }: ClientFlags): boolean {
    const confirmedAt = this.#confirmedAt === -Infinity ? performance.now() : -Infinity;
    return this.accept(metadata?.["hoist.epoch"], 0, metadata?.["hoist.revision"], confirmedAt);
  }

  /**
   * Advances to flags, and reports whether they may be served. `applied` is their source's revision, and `changed` that of their last
   * change. Only the latter is kept: servers differ in the former all the time, although they have the same flags.
   */
  accept(epoch: string | null | undefined, applied: number, changed = 0, confirmedAt: number): boolean {
    const known = epoch && this.#epoch;
    const sameEpoch = epoch === this.#epoch;
    if ((sameEpoch || !known) && Math.max(applied, changed) >= this.#revision) {
      changed = Math.max(changed, this.#revision);
    } else if ((sameEpoch && known) || confirmedAt < this.#confirmedAt) {
      // Epochs have no order. Another one is a restore only if its source was current more recently.
      return false;
    }
    this.#epoch = epoch ?? this.#epoch;
    this.#revision = changed;
    this.#confirmedAt = Math.max(confirmedAt, this.#confirmedAt);
    return true;
  }
}

const positions = new Map<string, Position>();

/** Returns the page's position for an address and token. It outlives a provider, which a page may close or replace. */
export function positionOf({ addr, token }: Config): Position {
  const key = `${addr} ${token}`;
  if (!positions.has(key)) positions.set(key, new Position());
  return positions.get(key)!;
}
