import type { Config } from "./options.js";

const PREFIX = "hoist.event ";
const MAX_EVENTS = 500;
const MAX_EVENT_LENGTH = 1000;
const MAX_AGE_MS = 7 * 86_400_000;

/** Returns a random ID. crypto.randomUUID is missing on pages without HTTPS. */
export const createId = (): string => crypto.getRandomValues(new Uint32Array(4)).join("-");

/**
 * Holds unsent events as JSON. Each has its own key in localStorage, "hoist.event TIME ID TOKEN", so tabs never overwrite each other's
 * events, and any tab can send those of a closed one. Events that localStorage does not accept stay in memory.
 */
export class EventStore {
  readonly #config: Config;
  readonly #memory = new Map<string, string>();

  /** Deletes expired events, also those of tokens that are no longer used. */
  constructor(config: Config) {
    this.#config = config;
    for (const key of this.#listStoredKeys()) {
      if (Date.now() - Number(key.split(" ")[1]) < MAX_AGE_MS) continue;
      this.delete(key);
      config.warn("events were dropped: they could not be sent for 7 days");
    }
  }

  /** Returns the keys of this token's events, oldest first. */
  listKeys(): string[] {
    return [...this.#memory.keys(), ...this.#listStoredKeys().filter((key) => key.endsWith(` ${this.#config.token}`))].sort();
  }

  /** Reports whether the event was accepted. A full store rejects new events, because a user's first exposure matters most. */
  add(event: string): boolean {
    if (event.length > MAX_EVENT_LENGTH) {
      this.#config.warn(`an event was dropped: it is longer than ${MAX_EVENT_LENGTH} characters; shorten its IDs and attributes`);
      return false;
    }
    if (this.listKeys().length >= MAX_EVENTS) {
      this.#config.warn(`events were dropped: ${MAX_EVENTS} are waiting to be sent`);
      return false;
    }
    const key = `${PREFIX}${Date.now()} ${createId()} ${this.#config.token}`;
    if (!this.#useStorage((storage) => (storage.setItem(key, event), true))) this.#memory.set(key, event);
    return true;
  }

  /** Returns nothing if another tab has sent the event. */
  get(key: string): string | null | undefined {
    return this.#memory.get(key) ?? this.#useStorage((storage) => storage.getItem(key));
  }

  delete(key: string): void {
    if (!this.#memory.delete(key)) this.#useStorage((storage) => storage.removeItem(key));
  }

  #listStoredKeys(): string[] {
    return this.#useStorage(Object.keys)?.filter((key) => key.startsWith(PREFIX)) ?? [];
  }

  #useStorage<T>(action: (storage: Storage) => T): T | undefined {
    try {
      return this.#config.persistEvents === false ? undefined : action(localStorage);
    } catch {
      this.#config.warn("localStorage is full or blocked: unsent events are lost when the page closes");
      return undefined;
    }
  }
}
