import { encode, post } from "./http.js";
import type { Config } from "./options.js";
import { listen, type Timer } from "./page.js";
import { RecentKeys } from "./recent.js";

const BATCH_DELAY_MS = 5000;
const RETRY_MS = 60_000;
/** A flag and variant are reported once in this time, however often the page renders them. */
const REPEAT_MS = 600_000;
/** Leaves room for events within the 64 KiB of requests that may outlive a page. */
const BATCH_SIZE = 100;

/** Returns a function that reports the read of a flag. A bulk evaluation does not show the server which flags a page uses. */
export function createUsageReporter(config: Config, signal: AbortSignal): (flag: string, variant?: string) => void {
  const recent = new RecentKeys(REPEAT_MS);
  const pending = new Set<string>();
  let timer: Timer | undefined;

  function add(read: string, delayMs: number): void {
    pending.add(read);
    if (!signal.aborted) timer ??= setTimeout(flush, delayMs);
  }

  function flush(): void {
    clearTimeout(timer);
    timer = undefined;
    for (const all = [...pending]; all.length > 0;) {
      const batch = all.splice(0, BATCH_SIZE);
      const body = `{"reads":[${batch.join()}]${config.reportErrors ? ',"errors":true' : ""}}`;
      post(config, "/ofrep/v1/usage", { body, keepalive: true }).catch((error: Error) => {
        config.warn(`usage was not sent yet: ${error.message}`);
        for (const read of batch) add(read, RETRY_MS);
      });
    }
    pending.clear();
  }

  listen(signal, ["pagehide", "visibilitychange"], flush);
  signal.addEventListener("abort", flush);
  return (flag, variant) => {
    const read = encode({ flag, variant });
    if (recent.has(read)) return;
    recent.add(read);
    add(read, BATCH_DELAY_MS);
  };
}
