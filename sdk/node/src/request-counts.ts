import { create } from "@bufbuild/protobuf";
import { RequestCountsSchema, RequestGroupSchema, type RequestCounts, type RequestGroup } from "./api/hoist/v1/sync_pb.js";
import type { CountedLabel } from "./copy.js";

/** A request without a response after this time is hanging. */
export const HANGING_MS = 30_000;
const FIRST_BUCKET_MS = 25;
/** Older counts, such as those of a process that was frozen, would be mistaken for recent requests. */
const MAX_AGE_MS = 30_000;
const ENTRIES_PER_REPORT = 200;

const OUTCOME_FIELDS = { failed: "failed", abandoned: "abandoned", "4xx": "clientErrors", redirect: "redirects" } as const;

/** The result of an unhealthy request, which is counted in addition to its duration. */
export type Outcome = keyof typeof OUTCOME_FIELDS;

/** The variant that one rollout gave to a request. */
export interface Assignment {
  readonly flag: string;
  readonly label: string;
  readonly variant: string;
  readonly isCandidate: boolean;
  readonly hasKey: boolean;
  /** Random if the context had no key. */
  readonly group: number;
}

/** Returns whether a request belongs in `groups`. Without a key, only the requests of the candidate do. */
export function isCompared({ hasKey, isCandidate }: Assignment): boolean {
  return hasKey || isCandidate;
}

/** Returns the index of a duration in `durations`. */
export function bucketOf(durationMs: number): number {
  return durationMs <= FIRST_BUCKET_MS ? 0 : Math.ceil(Math.log2(durationMs / FIRST_BUCKET_MS));
}

/** The request counts of one reporting interval. */
export class RequestTotals {
  /** By label. */
  readonly #entries = new Map<string, RequestCounts[]>();
  #firstCountAt = 0;

  constructor(private readonly application: string) {}

  /** Counts a request by the time until its response. */
  addRequest(assignment: Assignment, durationMs: number): void {
    const entry = this.#entry(assignment, assignment.variant);
    if (isCompared(assignment)) addDuration(groupOf(entry.groups, assignment), durationMs);
    else entry.withoutKey++;
    if (!assignment.hasKey) addDuration(groupOf(entry.keyless, assignment), durationMs);
  }

  /** Counts the outcome of a request, which an earlier report may contain. */
  addOutcome(assignment: Assignment, outcome: Outcome): void {
    const entry = this.#entry(assignment, assignment.variant);
    if (isCompared(assignment)) groupOf(entry.groups, assignment)[OUTCOME_FIELDS[outcome]]++;
    if (!assignment.hasKey) groupOf(entry.keyless, assignment)[OUTCOME_FIELDS[outcome]]++;
  }

  /** Counts a request outside the comparison, in the first entry of the label. */
  addOther(counted: CountedLabel, failed: boolean): void {
    const first = this.#entries.get(counted.label)?.find(({ flag }) => flag === counted.flag);
    const entry = this.#entry(counted, first?.variant ?? counted.candidate);
    entry.otherRequests++;
    if (failed) entry.otherFailed++;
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

  #entry({ flag, label }: Assignment | CountedLabel, variant: string): RequestCounts {
    this.#expire();
    let entries = this.#entries.get(label);
    if (!entries) this.#entries.set(label, (entries = []));
    let entry = entries.find((other) => other.flag === flag && other.variant === variant);
    if (!entry) {
      entry = create(RequestCountsSchema, { application: this.application, flag, label, variant, classified: true });
      entries.push(entry);
    }
    return entry;
  }
}

function groupOf(groups: RequestGroup[], { group }: Assignment): RequestGroup {
  let found = groups.find((other) => other.group === group);
  if (!found) groups.push((found = create(RequestGroupSchema, { group })));
  return found;
}

function addDuration(group: RequestGroup, durationMs: number): void {
  if (durationMs >= HANGING_MS) return void group.hanging++;
  const bucket = bucketOf(durationMs);
  while (group.durations.length <= bucket) group.durations.push(0);
  group.durations[bucket]!++;
}
