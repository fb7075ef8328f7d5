import { useEffect, useState } from "preact/hooks";
import { isNotFound } from "./api";
import { errorText } from "../parts/dialog";

interface PollOptions {
  intervalMs?: number;
  /** A new value polls immediately. Unlike a new subject, it keeps the last result until then. */
  version?: number;
}

interface Polled<T> {
  known: T | undefined;
  error: string;
  /** The error is that the object does not exist. */
  missing: boolean;
  put: (now: T | undefined) => void;
}

/** usePolled calls ask every second while the tab is visible. If a request fails, the last result is kept and error is set. */
export function usePolled<T>(
  ask: () => Promise<T | undefined>,
  about: string,
  { intervalMs = 1000, version }: PollOptions = {},
): Polled<T> {
  const [known, put] = useState<T | undefined>();
  const [error, setError] = useState("");
  const [missing, setMissing] = useState(false);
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
            setMissing(false);
          }
        } catch (e) {
          if (!stale) {
            setError(errorText(e));
            setMissing(isNotFound(e));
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
  return { known, error, missing, put };
}
