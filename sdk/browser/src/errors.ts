/** Passes on the errors that nothing catches, and those that a framework catches and logs. `source` is the text of an error event. */
export function watchErrors(signal: AbortSignal, report: (error: unknown, source?: string) => void): void {
  // Without capture, which would add images that fail to load.
  addEventListener("error", (event) => report(event.error, `${event.message} ${event.filename}`), { signal });
  addEventListener("unhandledrejection", (event) => report(event.reason), { signal });
  // The wrapper stays after the signal, because another library may have wrapped it since.
  const log = console.error;
  console.error = (...values: unknown[]) => {
    log.apply(console, values);
    // Angular logs "ERROR" and what it has caught. Its HttpErrorResponse is not an Error.
    values.forEach((value, i) => !signal.aborted && (value instanceof Error || values[i - 1] === "ERROR") && report(value));
  };
}

/** Reports whether an error says nothing about a feature. Healthy ones cancel requests, and resize elements in a ResizeObserver. */
export function isHarmless(error: unknown, source?: string, ignored: readonly string[] = []): boolean {
  const { name, message = error, stack } = Object(error) as Partial<Error>;
  const text = [source, message, stack].filter((part) => typeof part === "string").join();
  return (
    /^(Abort|Canceled)Error$/.test(name!) ||
    (/-extension:/.test(text) && !/https?:/.test(text)) || // an extension is also on the stack if it has wrapped a function of the page
    ["ResizeObserver loop", ...ignored].some((part) => part && text.includes(part))
  );
}
