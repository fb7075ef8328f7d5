// Finds the errors that never pass the wrapper of `console.error`. Next.js binds that function before any code of the application runs,
// React Router does not log the error of a loader, and an error tracker's options for the root replace React's own reports. Only React's
// internal fields lead to the root and to the router.
import { Component, version } from "react";
import { keepsLogging } from "./hidden-errors.js";
import type { Tracker } from "./tracker.js";

interface RouterState {
  errors?: Record<string, unknown> | null;
}

interface Router {
  state?: RouterState;
  subscribe?(listener: (state: RouterState) => void): unknown;
}

interface Root {
  current?: Fiber;
  onCaughtError?: (error: unknown, info: unknown) => void;
  onUncaughtError?: (error: unknown, info: unknown) => void;
}

interface Fiber {
  return?: Fiber;
  child?: Fiber;
  sibling?: Fiber;
  memoizedProps?: { router?: Router };
  stateNode?: Root;
}

function findRouter(fiber: Fiber | undefined): Router | undefined {
  for (; fiber; fiber = fiber.sibling) {
    const own = fiber.memoizedProps?.router;
    const router = own?.state?.errors === undefined ? findRouter(fiber.child) : own;
    if (router) return router;
  }
  return undefined;
}

/** Installs its hooks while it renders, because a first render that throws is never committed. They outlive `Flags`. */
export class CaughtErrors extends Component<{ tracker?: Tracker }> {
  declare _reactInternals?: Fiber;

  override render(): null {
    const { tracker } = this.props;
    if (!tracker || tracker.missesErrors) return null;
    let fiber = this._reactInternals;
    while (fiber?.return) fiber = fiber.return;
    const root = fiber?.stateNode;
    // Next.js throws to redirect, to show its page for 404, and to render on the client. A router throws a response for that page.
    const report = (error: unknown): void => {
      const { digest, status } = Object(error) as { digest: string; status: number };
      if (!/^(NEXT|BAILOUT)_/.test(digest) && (error instanceof Error || !(status < 500))) tracker.reportError(error);
    };
    const reportRouter = (state?: RouterState): void => Object.values(state?.errors ?? {}).forEach(report);
    for (const name of ["onCaughtError", "onUncaughtError"] as const) {
      const handler = root?.[name];
      if (!handler) continue;
      root[name] = (error, info) => {
        report(error);
        handler(error, info);
      };
    }
    // A router can mount at any time, so each exposure looks for it again.
    tracker.missesErrors = () => {
      const router = findRouter(root?.current);
      reportRouter(router?.state);
      if (router && !router.subscribe?.(reportRouter)) return true; // it keeps a set of listeners
      if (!root?.current) return true;
      return !root.onCaughtError && (version > "19" || !keepsLogging()); // earlier versions call `console.error`
    };
    return null;
  }
}
