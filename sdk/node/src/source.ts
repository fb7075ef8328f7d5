import type { Copy } from "./copy.js";
import type { Context, StringKeyContext } from "./evaluator/context.js";
import type { LabelledPrerequisite } from "./evaluator/evaluation.js";
import type { Flag } from "./evaluator/flag.js";
import type { Result } from "./evaluator/result.js";
import type { Events } from "./events.js";
import type { RequestCounter } from "./requests.js";

/** The backend that supplies a client's flags and receives its reports: servers, or a test double. */
export interface Source {
  readonly events: Events;
  /** Set if it subscribes to servers, and so must be closed when the process ends. */
  readonly connects?: true;
  /** The served copy of the environment. */
  readonly copy: Copy;
  /** The time since the copy was last confirmed current. */
  readonly ageMs: number;
  readonly stale: boolean;
  /** Why the source is disconnected; undefined while it is connected. */
  readonly error: Error | undefined;
  /** Resolves when the start is complete, or the source is closed. */
  readonly started: Promise<void>;
  /** Undefined if the source sends no reports. */
  readonly requests?: RequestCounter | undefined;
  /** Completes the start with the cache file, if there is one. */
  fallBack(): void;
  /** Returns whether a server confirmed in time that the copy is current. */
  waitCurrent(timeoutMs: number): Promise<boolean>;
  /** Counts a call of a getter. `variant` is empty if none was served. Never throws. */
  count(key: string, variant: string, context: Context | undefined): void;
  /** Records the exposures of an evaluation, and attributes it to the current request. */
  evaluated(flag: Flag, result: Result, context: Context | undefined, prerequisites?: LabelledPrerequisite[]): void;
  /** Records an outcome. */
  track(event: string, context: StringKeyContext, value: number): void;
  /** Sends pending reports, and returns whether a server accepted the events. */
  flush(): Promise<boolean>;
  close(): Promise<void>;
}
