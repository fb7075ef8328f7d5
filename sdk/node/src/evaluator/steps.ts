/** Long work that yields wherever its caller may pause it. Little work never yields. */
export type Steps<T = void> = Generator<void, T, void>;

/** Runs the steps without a pause, and returns their result. */
export function runToEnd<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
