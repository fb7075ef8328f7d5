import { installHooks, listeners, type Report } from "./hidden-errors.js";

/** Passes on the errors that nothing catches, and those that a framework catches. `source` is the text of an error event. */
export function watchErrors(signal: AbortSignal, report: Report): void {
  // Without capture, which would add images that fail to load.
  addEventListener("error", (event) => report(event.error, `${event.message} ${event.filename}`), { signal });
  addEventListener("unhandledrejection", (event) => report(event.reason), { signal });
  listeners.add(report);
  signal.addEventListener("abort", () => listeners.delete(report));
  installHooks();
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
