export type Timer = ReturnType<typeof setTimeout>;

/** Reports whether the code runs in a page, as opposed to server rendering. */
export const inPage = (): boolean => typeof document !== "undefined";

/** Listens to events of the window and of the document until `signal` aborts. */
export function listen(signal: AbortSignal, types: string[], listener: () => void): void {
  for (const type of types) addEventListener(type, listener, { signal, capture: true });
}
