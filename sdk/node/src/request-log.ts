import type { CountedLabel } from "./copy.js";
import type { Events } from "./events.js";
import { bucketOf, type Outcome } from "./request-counts.js";

/** A healthy request of the candidate is logged only if it took longer. */
export const SLOW_MS = 200;
const LINES_PER_KIND = 3;
const MAX_PATH_LENGTH = 100;

type Kind = Outcome | "hanging" | "slow" | "other";

/** The method and the path of an HTTP request. The path may have a query. */
export interface Target {
  readonly method: string | undefined;
  readonly path: string | undefined;
  /** The Express route that matched, if there is one. */
  readonly route?: { path?: unknown } | undefined;
}

interface LoggedRequest {
  readonly status: number | undefined;
  readonly describe: (() => Target) | undefined;
  stopClock(): number;
}

/** Logs the first unhealthy requests of each rollout, so that an operator can find the cause of a rollback. */
export class RequestLog {
  /** By label and kind: the number of lines, or for slow requests the bucket of the last line. */
  readonly #levels = new Map<string, Partial<Record<Kind, number>>>();
  /** The flags that were evaluated under a counted label. Only these appear in the log. */
  readonly evaluatedFlags = new Set<string>();
  readonly #evaluatedOutside = new Set<string>();

  constructor(private readonly events: Events) {}

  /** Logs a request, unless its label has enough lines of this kind. */
  logUnhealthy(kind: Kind, { flag, label, variant }: { flag: string; label: string; variant?: string }, request: LoggedRequest): void {
    if (!this.evaluatedFlags.has(flag)) return;
    const levels = this.#levels.get(label) ?? {};
    const previous = levels[kind] ?? 0;
    const level = kind === "slow" ? bucketOf(request.stopClock()) : Math.min(previous + 1, LINES_PER_KIND);
    if (level <= previous) return;
    this.#levels.set(label, { ...levels, [kind]: level });
    const target = request.describe?.();
    const duration = `${Math.round(request.stopClock())}ms`;
    const fields = { kind, variant, method: target?.method, path: target && formatPath(target), status: request.status, duration };
    const pairs = Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`));
    this.events.log(`unhealthy request for flag ${flag}: ${pairs.join(" ")}`);
  }

  /** Warns once for each flag. */
  logOutsideRequest(flag: string): void {
    if (this.#evaluatedOutside.has(flag)) return;
    this.#evaluatedOutside.add(flag);
    this.events.log(
      `flag ${flag} was evaluated outside a request, so its rollout cannot check the result; ` +
        "call countHttpRequests() at the start, or use middleware() behind a serverless adapter; " +
        "wrap jobs in countRequest, and wrap callbacks in AsyncResource.bind",
    );
  }

  /** Forgets all other labels. */
  retain(labels: readonly CountedLabel[]): void {
    for (const known of this.#levels.keys()) if (!labels.some(({ label }) => label === known)) this.#levels.delete(known);
  }
}

function formatPath({ path = "", route }: Target): string {
  const bare = path.replace(/[?#].*/s, "");
  const shown = typeof route?.path === "string" ? applyPattern(bare, route.path) : bare;
  return JSON.stringify(shown.slice(0, MAX_PATH_LENGTH)).replace(/\p{Cc}/gu, (control) => `\\u00${control.charCodeAt(0).toString(16)}`);
}

/** Replaces the end of a path with a route's pattern. The pattern lacks the prefix of its router, which Express forgets after an error. */
function applyPattern(path: string, pattern: string): string {
  if (/[*?{(+]/.test(pattern)) return pattern; // it matches a varying number of segments
  const [segments, replaced] = [path.split("/").filter(Boolean), pattern.split("/").filter(Boolean)];
  return `/${[...segments.slice(0, Math.max(0, segments.length - replaced.length)), ...replaced].join("/")}`;
}
