import type { EvaluationContext, JsonValue, ResolutionDetails } from "@openfeature/web-sdk";
import { encode } from "./http.js";
import type { Config } from "./options.js";
import { RecentKeys } from "./recent.js";
import { Sender } from "./sender.js";
import { createId } from "./store.js";

/** An exposure is reported again after this time, because an experiment that was paused and resumed needs a new one. */
const REPEAT_EXPOSURE_MS = 600_000;

/** Turns evaluations and outcomes into events. */
export class Tracker {
  readonly sender: Sender;
  readonly #config: Config;
  readonly #units: string[];
  readonly #reported = new RecentKeys(REPEAT_EXPOSURE_MS);
  /** The contexts of the users who were exposed since the last error, by their IDs. */
  readonly #exposed = new Map<string, EvaluationContext>();

  constructor(config: Config, signal: AbortSignal) {
    this.#config = config;
    this.#units = ["targetingKey", ...(config.units ?? [])];
    this.sender = new Sender(config, signal);
    if (!config.reportErrors) return;
    // Without capture, which would add images that fail to load.
    addEventListener("error", (event) => this.#reportError(event.error, event.message), { signal });
    addEventListener("unhandledrejection", (event) => this.#reportError(event.reason), { signal });
  }

  /**
   * Reports an exposure if an experiment decided the variant. `producer` is the JSON of the context for which the flag was evaluated.
   * While the page's `current` context has other IDs, as during a login, the variant is not this user's, and nothing is reported.
   */
  expose(flag: string, { variant, flagMetadata }: ResolutionDetails<JsonValue>, producer: string, current: EvaluationContext): void {
    const label = flagMetadata?.["hoist.label"];
    if (!label || !producer) return;
    const ids = encode(pickScalars(current, this.#units));
    const key = `${flag} ${label} ${variant} ${ids}`;
    if (this.#reported.has(key)) return;
    const context = JSON.parse(producer) as EvaluationContext;
    const units = pickScalars(context, this.#units);
    if (encode(units) !== ids) return;
    let attributes = this.#config.exposureAttributes && pickScalars(context, this.#config.exposureAttributes);
    if (this.#config.reportErrors) {
      attributes = { ...attributes, "hoist.errors": true };
      this.#exposed.set(ids, context);
    }
    if (this.sender.add({ flag, variant, label, units, attributes, at: new Date() })) this.#reported.add(key);
  }

  track(event: string, context: EvaluationContext, value = 0): void {
    if (typeof event !== "string" || !event || !Number.isFinite(value)) {
      return this.#config.warn(`invalid outcome "${event}": expected an event name, and a finite number as value`);
    }
    this.sender.add({ event, units: pickScalars(context, this.#units), value, at: new Date(), id: createId() });
  }

  /** Reports only that there was an error. Healthy features cancel requests, and resize elements in a ResizeObserver. */
  #reportError(error: unknown, message?: string): void {
    if ((error as Error | null)?.name === "AbortError" || message?.startsWith("ResizeObserver loop")) return;
    for (const context of this.#exposed.values()) this.track("hoist.error", context);
    this.#exposed.clear();
  }
}

/** Returns the named attributes, except for lists and objects. A name that starts with "/" is a JSON pointer. */
function pickScalars(context: EvaluationContext, names: readonly string[]): Record<string, unknown> {
  const entries = names.map((name): [string, unknown] => {
    const path = name[0] === "/" ? name.split("/").slice(1).map(unescapePointer) : [name];
    const value = path.reduce((parent: unknown, step) => (parent as Record<string, unknown> | null)?.[step], context);
    // An ID object or a Date is compared and sent in the form that the server evaluated.
    return [name, (value as { toJSON?(): unknown } | null)?.toJSON?.() ?? value];
  });
  return Object.fromEntries(entries.filter(([, value]) => typeof value !== "object"));
}

const unescapePointer = (step: string): string => step.replaceAll("~1", "/").replaceAll("~0", "~");
