import { useEffect, useMemo, useState } from "preact/hooks";
import { errorText } from "../parts/dialog";

export interface Loaded<T> {
  /** Undefined while the first request is pending, or if it failed. */
  data?: T;
  error: string;
  reload: () => void;
}

interface Loader<T> {
  data?: T;
  error: string;
  /** The version of the latest request. */
  requested?: string;
  pending: boolean;
}

/**
 * useLoaded calls load whenever subject or version changes. A new subject discards the data at once, so that it is never shown for the
 * wrong subject. A new version keeps the data, and waits for a pending request, so that frequent writes cannot starve a slow one.
 */
export function useLoaded<T>(load: () => Promise<T>, subject: string, version = ""): Loaded<T> {
  const loader = useMemo((): Loader<T> => ({ error: "", pending: false }), [subject]);
  const [, setRenders] = useState(0);
  const render = () => setRenders((n) => n + 1);
  useEffect(() => {
    if (loader.pending || loader.requested === version) {
      return;
    }
    Object.assign(loader, { pending: true, requested: version });
    void load()
      .then(
        (data) => Object.assign(loader, { data, error: "", pending: false }),
        (e: unknown) => Object.assign(loader, { error: errorText(e), pending: false }),
      )
      .then(render);
  });
  const reload = () => {
    loader.requested = undefined;
    render();
  };
  return { data: loader.data, error: loader.error, reload };
}
