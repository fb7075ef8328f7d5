// Runs long work in slices, between which the event loop serves the application.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Steps } from "./evaluator/steps.js";

const SLICE_MS = 2;

/** Runs the steps from the next turn of the event loop on, one slice per turn. */
export async function runInSlices<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    await nextTurn();
    const step = runSlice(steps);
    if (step.done) return step.value;
  }
}

function runSlice<T>(steps: Steps<T>): IteratorResult<void, T> {
  const end = performance.now() + SLICE_MS;
  for (;;) {
    const step = steps.next();
    if (step.done || performance.now() > end) return step;
  }
}

/** Runs jobs in order. A job must not throw. */
export class Backlog {
  /** Resolves when no started job is left. */
  done = Promise.resolve();
  readonly #jobs: Steps[] = [];
  #running = false;

  /** The number of unfinished jobs. */
  get size(): number {
    return this.#jobs.length;
  }

  add(job: Steps): void {
    this.#jobs.push(job);
  }

  /** Runs the jobs until none is left. Unless they are running already, the first slice runs in this call. */
  run(): void {
    if (this.#running) return;
    this.#running = true;
    const steps = this.#drain();
    if (!runSlice(steps).done) this.done = runInSlices(steps);
  }

  *#drain(): Steps {
    for (; this.#jobs.length > 0; this.#jobs.shift()) yield* this.#jobs[0]!;
    this.#running = false;
  }
}
