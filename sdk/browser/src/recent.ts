const MAX_KEYS = 1000;

/** A bounded set whose keys expire. */
export class RecentKeys {
  readonly #addedAt = new Map<string, number>();

  constructor(private readonly lifetimeMs: number) {}

  has(key: string): boolean {
    return Date.now() - (this.#addedAt.get(key) ?? -Infinity) < this.lifetimeMs;
  }

  add(key: string): void {
    if (this.#addedAt.size >= MAX_KEYS) this.#addedAt.clear();
    this.#addedAt.set(key, Date.now());
  }
}
