import { useEffect, useState } from "preact/hooks";
import { errorText } from "./parts/dialog";

interface PollOptions {
  intervalMs?: number;
  /** A new value polls immediately. Unlike a new subject, it keeps the last result until then. */
  version?: number;
}

/** usePolled calls ask every second while the tab is visible. If a request fails, the last result is kept and error is set. */
export function usePolled<T>(ask: () => Promise<T | undefined>, about: string, { intervalMs = 1000, version }: PollOptions = {}): { known: T | undefined; error: string; put: (now: T | undefined) => void } {
  const [known, put] = useState<T | undefined>();
  const [error, setError] = useState("");
  useEffect(() => put(undefined), [about]);
  useEffect(() => {
    let timer = 0;
    let stale = false;
    const again = async () => {
      if (!document.hidden) {
        try {
          const now = await ask();
          if (!stale) {
            put(now);
            setError("");
          }
        } catch (e) {
          if (!stale) {
            setError(errorText(e));
          }
        }
      }
      if (!stale) {
        timer = window.setTimeout(again, intervalMs);
      }
    };
    void again();
    return () => {
      stale = true;
      clearTimeout(timer);
    };
  }, [about, version]);
  return { known, error, put };
}
