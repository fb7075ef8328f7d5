import { create } from "@bufbuild/protobuf";
import { RequestCountsSchema, RequestGroupSchema, type RequestCounts, type RequestGroup } from "./api/hoist/v1/sync_pb.js";

/** A request without a response after this time is hanging. */
export const HANGING_MS = 30_000;
const FIRST_BUCKET_MS = 25;
/** Older counts, such as those of a process that was frozen, would be mistaken for recent requests. */
const MAX_AGE_MS = 30_000;
const ENTRIES_PER_REPORT = 200;

/** The variant that one rollout gave to a request. */
export interface Assignment {
  readonly flag: string;
  readonly label: string;
  variant: string;
  /** Undefined if the context had no key and got the stable variant. */
  group: number | undefined;
}

/** The request counts of one reporting interval. */
export class RequestTotals {
  /** By label. */
  readonly #entries = new Map<string, RequestCounts[]>();
  #firstCountAt = 0;

  constructor(private readonly application: string) {}

  /** Counts a request by the time until its response. */
  addRequest(assignment: Assignment, durationMs: number): void {
    const entry = this.#entry(assignment);
    if (assignment.group === undefined) return void entry.withoutKey++;
    const group = groupOf(entry, assignment.group);
    if (durationMs >= HANGING_MS) return void group.hanging++;
    const bucket = durationMs <= FIRST_BUCKET_MS ? 0 : Math.ceil(Math.log2(durationMs / FIRST_BUCKET_MS));
    while (group.durations.length <= bucket) group.durations.push(0);
    group.durations[bucket]!++;
  }

  /** Counts the failure of a request, which an earlier report may contain. */
  addFailure(assignment: Assignment): void {
    if (assignment.group !== undefined) groupOf(this.#entry(assignment), assignment.group).failed++;
  }

  /** Removes the counts, and returns them in parts that each fit into a report. */
  take(): RequestCounts[][] {
    this.#expire();
    const entries = [...this.#entries.values()].flat();
    this.#entries.clear();
    const parts = [];
    while (entries.length > 0) parts.push(entries.splice(0, ENTRIES_PER_REPORT));
    return parts;
  }

  #expire(): void {
    const now = performance.now();
    if (now - this.#firstCountAt > MAX_AGE_MS) this.#entries.clear();
    if (this.#entries.size === 0) this.#firstCountAt = now;
  }

  #entry({ flag, label, variant }: Assignment): RequestCounts {
    this.#expire();
    let entries = this.#entries.get(label);
    if (!entries) this.#entries.set(label, (entries = []));
    let entry = entries.find((other) => other.flag === flag && other.variant === variant);
    if (!entry) entries.push((entry = create(RequestCountsSchema, { application: this.application, flag, label, variant })));
    return entry;
  }
}

function groupOf({ groups }: RequestCounts, group: number): RequestGroup {
  let found = groups.find((other) => other.group === group);
  if (!found) groups.push((found = create(RequestGroupSchema, { group })));
  return found;
}
