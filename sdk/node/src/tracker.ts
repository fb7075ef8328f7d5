import { randomUUID } from "node:crypto";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampNow, type Timestamp } from "@bufbuild/protobuf/wkt";
import type { DeclaredAttributes, RecordEventsRequestSchema, RecordEventsResponse } from "./api/hoist/v1/event_pb.js";
import { EXPERIMENT } from "./copy.js";
import { isScalar, keyText, selector, type Context, type Selector, type StringKeyContext } from "./evaluator/context.js";
import type { Flag } from "./evaluator/flag.js";
import type { Result } from "./evaluator/result.js";
import type { Events } from "./events.js";
import type { Options } from "./options.js";
import type { Replica } from "./replica.js";
import { ServerError } from "./server.js";

/** The limits of one request. */
const BATCH_EVENTS = 1000;
const BATCH_BYTES = 512 << 10;
/** The number of events that are buffered while no server responds. */
const MAX_EVENTS = 20_000;
/** Exposures are deduplicated, so that a user is not reported at every evaluation. Entries expire, because a report may be lost. */
const MAX_SHOWN = 100_000;
const SHOWN_AGAIN_MS = 600_000;
/** Above the server's limit, so that the server still reports a value that was cut. */
const MAX_ATTRIBUTE_LENGTH = 80;

type Exposure = { flag: string; variant: string; label: string; attributes: Record<string, string> };
type Event = { units: Record<string, string>; at: Timestamp } & (Exposure | { event: string; value: number; id: string });

/** Sends exposures and outcomes for experiments. Of a context, only IDs and allowed attributes leave the process. */
export class Tracker {
  /** Kept in order, so that an exposure is sent before its outcomes. */
  readonly #queue: Event[] = [];
  #dropped = 0;
  #sending = Promise.resolve(true);
  readonly #shown = new Set<string>();
  #shownSince = performance.now();
  /** The attributes that outcomes carry, cached per replica version. */
  #units = { version: -1, selectors: new Map<string, Selector>() };
  readonly #configuredUnits: readonly string[];
  readonly #allowedAttributes: readonly string[];

  constructor(
    private readonly record: (batch: MessageInitShape<typeof RecordEventsRequestSchema>) => Promise<RecordEventsResponse>,
    private readonly replica: Pick<Replica, "copy" | "version">,
    private readonly events: Events,
    options: Pick<Options, "units" | "exposureAttributes">,
  ) {
    this.#configuredUnits = [...(options.units ?? [])];
    this.#allowedAttributes = [...(options.exposureAttributes ?? [])];
  }

  /** Queues an exposure if an experiment decided the variant. */
  exposed(flag: Flag, { label, variant }: Result, context: Context): void {
    if (!variant || !label?.startsWith(EXPERIMENT)) return;
    for (const split of flag.splits(label)) {
      const key = split.keyOf(context);
      const who = `${label} ${variant} ${key}`;
      if (key === undefined || this.#shown.has(who)) continue;
      if (this.#shown.size >= MAX_SHOWN) this.#shown.clear();
      const attributes = this.#readAttributes(context);
      if (this.#put({ flag: flag.key, variant, label, units: { [split.by]: key }, attributes, at: timestampNow() })) this.#shown.add(who);
    }
  }

  /** Queues an outcome. */
  track(event: string, context: StringKeyContext, value: number): void {
    const { copy, version } = this.replica;
    if (this.#units.version !== version) {
      const names = [...this.#configuredUnits, ...copy.experimentSplits().map((split) => split.by)];
      this.#units = { version, selectors: new Map(names.map((name) => [name, selector(name)])) };
    }
    const units: Record<string, string> = context.targetingKey ? { targetingKey: context.targetingKey } : {};
    for (const [name, find] of this.#units.selectors) {
      const key = keyText(find(context));
      if (key !== undefined) units[name] = key;
    }
    this.#put({ event, units, value, at: timestampNow(), id: randomUUID() });
  }

  /** Sends the queued events after any send in progress, and returns whether a server accepted them. It never rejects. */
  send(): Promise<boolean> {
    return (this.#sending = this.#sending.then(() => this.#drain()));
  }

  /** Discards unsent events and logs their number. */
  close(): void {
    const lost = this.#queue.splice(0).length + this.#dropped;
    if (lost > 0) this.events.log(`${lost} experiment events were not sent before the client was closed`);
  }

  /** Returns the allowed attributes as strings. Lists and objects are omitted. */
  #readAttributes(context: Context): Record<string, string> {
    const values = this.#allowedAttributes.map((name) => [name, selector(name)(context)] as const).filter(([, value]) => isScalar(value));
    return Object.fromEntries(values.map(([name, value]) => [name, String(value).slice(0, MAX_ATTRIBUTE_LENGTH)]));
  }

  #put(event: Event): boolean {
    const fits = this.#queue.length < MAX_EVENTS && sizeOf(event) <= BATCH_BYTES / 10;
    if (!fits) this.#dropped++;
    else if (this.#queue.push(event) === BATCH_EVENTS) void this.send();
    return fits;
  }

  async #drain(): Promise<boolean> {
    if (performance.now() - this.#shownSince > SHOWN_AGAIN_MS) {
      this.#shown.clear();
      this.#shownSince = performance.now();
    }
    let taken = true;
    // Send only the events queued now: under steady traffic the queue is never empty.
    for (let left = this.#queue.length; left > 0;) {
      let bytes = 0;
      const batch = this.#queue.slice(0, BATCH_EVENTS).filter((event) => (bytes += sizeOf(event)) <= BATCH_BYTES);
      try {
        await this.#deliver(batch);
      } catch (error) {
        // Keep the batch for a retry. The server deduplicates resent events by ID and time.
        if (!(error instanceof ServerError && error.permanent)) return false;
        this.events.warn("events rejected", `events of experiments were rejected: ${error.message}`);
        taken = false;
      }
      this.#queue.splice(0, batch.length);
      left -= batch.length || left;
    }
    if (this.#dropped > 0) {
      this.events.log(`${this.#dropped} experiment events were dropped: no server accepted them in time, or an ID was too long`);
      this.#dropped = 0;
    }
    return taken;
  }

  async #deliver(batch: Event[]): Promise<void> {
    const [exposures, outcomes] = [batch.filter((event) => "flag" in event), batch.filter((event) => "id" in event)];
    // The response to an empty batch lists the declared attributes.
    if (exposures.some(hasAttributes)) keepDeclared(exposures, (await this.record({})).declaredAttributes);
    const response = await this.record({ exposures, outcomes, sentAt: timestampNow() });
    for (const { result, events, detail } of response.results) {
      if (detail) this.events.warn(`events ${result}`, `the server reported a problem with experiment events (${events}): ${detail}`);
    }
  }
}

function hasAttributes(exposure: Exposure): boolean {
  return Object.keys(exposure.attributes).length > 0;
}

/** Removes the attributes that an exposure's experiment does not declare. */
function keepDeclared(exposures: Exposure[], declared: DeclaredAttributes[]): void {
  const byLabel = new Map(declared.map(({ label, names }) => [label, names]));
  for (const exposure of exposures) {
    const names = byLabel.get(exposure.label) ?? [];
    exposure.attributes = Object.fromEntries(Object.entries(exposure.attributes).filter(([name]) => names.includes(name)));
  }
}

/** Returns the size in bytes of an event's caller-supplied strings. */
function sizeOf(event: Event): number {
  const texts = [...Object.values(event.units), ...("id" in event ? [event.event] : Object.entries(event.attributes).flat())];
  return texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
}
