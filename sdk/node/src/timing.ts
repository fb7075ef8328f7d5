import { setTimeout as sleep } from "node:timers/promises";

/** Node runs a timer with a longer delay at once. */
export const LONGEST_TIMER_MS = 2e9;

/**
 * Keeps the process alive until the returned function is called. The timers of `pause`, `startWatchdog` and `within` do not, because they
 * belong to background work.
 */
export function holdProcess(): () => void {
  const timer = setInterval(() => {}, 2e9);
  return () => clearInterval(timer);
}

/** Sleeps, and returns false if the signal aborted. */
export function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, undefined, { signal, ref: false }).then(
    () => !signal.aborted,
    () => false,
  );
}

/** Waits for a promise, and returns whether it resolved within a time. */
export async function settlesWithin(ms: number, promise: Promise<unknown>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  try {
    return await Promise.race([promise.then(() => true), new Promise<boolean>((resolve) => (timer = setTimeout(resolve, ms, false)))]);
  } finally {
    clearTimeout(timer);
  }
}

/** A watchdog checks the clock at this interval. If a check is late by as much again, the process was frozen or blocked. */
const WATCHDOG_TICK_MS = 1000;

/** Calls `onTimeout` after a time, with whether the process was frozen for a part of it. Returns a function that cancels the call. */
export function startWatchdog(ms: number, onTimeout: (frozen: boolean) => void): () => void {
  const deadline = performance.now() + ms;
  let frozen = false;
  let timer: NodeJS.Timeout;
  const schedule = (now: number) => (timer = setTimeout(check, Math.min(WATCHDOG_TICK_MS, deadline - now), now).unref());
  function check(scheduledAt: number): void {
    const now = performance.now();
    frozen ||= now - scheduledAt > 2 * WATCHDOG_TICK_MS;
    if (now >= deadline) onTimeout(frozen);
    else schedule(now);
  }
  schedule(deadline - ms);
  return () => clearTimeout(timer);
}

/** A promise with the function that resolves it. Node 20 lacks `Promise.withResolvers`. */
export function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve = () => {};
  const promise = new Promise<void>((r) => (resolve = r));
  return { promise, resolve };
}

/** Runs a job after every pause, and once more when the signal aborts. */
export async function repeat(pauseMs: () => number, signal: AbortSignal, job: () => Promise<unknown>): Promise<void> {
  while (await pause(pauseMs(), signal)) await job();
  await job();
}

/** Runs a call with a signal that ends with `parent` or after a time. `AbortSignal.any` would leak in early releases of Node 20. */
export async function within<T>(ms: number, parent: AbortSignal, call: (signal: AbortSignal) => Promise<T>): Promise<T> {
  parent.throwIfAborted();
  const limit = new AbortController();
  const abort = () => limit.abort();
  const timer = setTimeout(abort, ms).unref();
  parent.addEventListener("abort", abort);
  try {
    return await call(limit.signal);
  } finally {
    clearTimeout(timer);
    parent.removeEventListener("abort", abort);
  }
}
