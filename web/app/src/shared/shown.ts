// Makes a confirmation act on what it has shown, or not at all.
import { signal, type Signal } from "@preact/signals";
import { api, ApiError, isNotFound } from "../server/api";
import type { AuditFilterJson, AuditRowJson } from "../api/hoist/v1/audit_pb";
import { sameValue } from "./field-save";
import { actorName } from "../parts/basics";
import { describeStepEvent, isStepEvent } from "./rollout-audit";
import { latestRevision } from "../server/store";
import { loadEvents, parseTarget } from "./versions";

interface Source<T> {
  /** Names the object within a sentence, such as "flag checkout". */
  name: string;
  read: () => Promise<T>;
  /** Selects what the user's decision depends on. A change of anything else, such as a measurement, needs no new confirmation. */
  essence: (value: T) => unknown;
  /** Selects the audit events that can have changed the object. */
  events: (before: T, after: T) => AuditFilterJson[];
  /** Returns the revision of the object, if it has one. */
  revision?: (value: T) => string | undefined;
}

/** Difference is a change of something that a confirmation has shown. */
interface Difference {
  sentence: string;
  filters: AuditFilterJson[];
  /** The revision that was shown. */
  since: string;
}

/** Shown holds a value as the user sees it. Render from value, so that a confirmation that asks again shows the new state. */
export class Shown<T> {
  private readonly current: Signal<T>;
  /** The value reflects at least the writes up to this revision. */
  seenAt = latestRevision.peek();

  constructor(
    value: T,
    private readonly source: Source<T>,
  ) {
    this.current = signal(value);
  }

  get value(): T {
    return this.current.value;
  }

  get revision(): string | undefined {
    return this.source.revision?.(this.value);
  }

  /** refresh reads the value again, and returns how it differs from the one that was shown. A deleted object keeps its last value. */
  async refresh(): Promise<Difference | undefined> {
    const { name, read, essence, events } = this.source;
    const [before, since, now] = [this.value, this.revision ?? this.seenAt, latestRevision.peek()];
    try {
      this.current.value = await read();
    } catch (e) {
      if (!isNotFound(e)) {
        throw e;
      }
      return { sentence: `${name} no longer exists`, filters: events(before, before), since };
    }
    this.seenAt = now;
    return sameValue(essence(before), essence(this.value))
      ? undefined
      : { sentence: `${name} has changed`, filters: events(before, this.value), since };
  }
}

type Subject = Pick<Shown<unknown>, "refresh" | "revision">;

/**
 * Shows lists the stored objects that a confirmation presents. The list is empty if it presents none, or if its write compares them
 * itself, as fieldSaver does. A function is called at each attempt. "stop" marks a kill, disable, pause or abort, which always runs.
 */
export type Shows = Subject[] | (() => Subject[]) | "stop";

/** The effects that are on the screen. They are part of every confirmation, because other objects than the written ones can change them. */
export const shownEffects = new Set<Subject>();

const maxEvents = 3;

async function describeWrite(row: AuditRowJson): Promise<string> {
  const { kind, key } = parseTarget(row.target);
  const rollout = isStepEvent(row) ? (await api.read("RolloutService/Get", { environment: row.environment, id: key })).rollout : undefined;
  const subject = kind === "flag" || kind === "segment" ? ` ${key}` : "";
  const changes = (!rollout && row.evidence?.changes?.slice(0, maxEvents).join("; ")) || "";
  const author = row.actor?.kind === "system" ? "automatically" : `by ${actorName(row.actor)}`;
  return `${describeStepEvent(row, rollout).label}${subject} ${author}${changes && `: ${changes}`}.`;
}

/** describeWrites returns a sentence for each of the latest writes behind the differences, oldest first. */
async function describeWrites(differences: Difference[]): Promise<string[]> {
  const queries = differences.flatMap(({ filters, since }) => filters.slice(0, 10).map((filter) => ({ filter, since })));
  const found = await Promise.all(
    queries.map(async ({ filter, since }) =>
      (await loadEvents(filter, maxEvents, { evidence: true })).filter((row) => Number(row.revision) > Number(since)),
    ),
  );
  const rows = [...new Map(found.flat().map((row) => [row.seq, row])).values()].sort((a, b) => Number(a.seq) - Number(b.seq));
  return [...new Set(await Promise.all(rows.slice(-maxEvents).map(describeWrite)))];
}

/** requireUnchanged throws an error that names who changed what, unless everything is as it was shown. */
export async function requireUnchanged(subjects: Subject[]): Promise<void> {
  const refresh = async (all: Subject[]) => (await Promise.all(all.map((s) => s.refresh()))).flatMap((difference) => difference ?? []);
  const effects = [...shownEffects];
  const differences = await refresh(subjects);
  differences.push(...(await refresh(effects))); // afterwards, because their dry runs use the subjects
  if (differences[0]) {
    const writes = await describeWrites(differences).catch(() => []); // not every token can read the audit log
    throw new Error([`Nothing was done, because ${differences[0].sentence}.`, ...writes, "Check it, and confirm again."].join(" "));
  }
}

/** A write is repeated if its object got a new revision without a visible change, as a rollout does with each measurement. */
const maxAttempts = 5;

/**
 * actOnShown runs the writes of a confirmation, unless something that it shows has changed. It then updates the subjects and throws.
 * A write of an object with a revision must expect the subject's, so that the server also rejects a change after this comparison.
 */
export async function actOnShown(shows: Shows, act: () => Promise<unknown>): Promise<void> {
  if (shows === "stop") {
    await act();
    return;
  }
  const subjects = typeof shows === "function" ? shows() : shows;
  const revisions = () => subjects.map((s) => s.revision).join();
  await requireUnchanged(subjects);
  for (let attempt = 1; ; attempt++) {
    const expected = revisions();
    try {
      await act();
      return;
    } catch (e) {
      if (!(e instanceof ApiError && e.code === "CONFLICT")) {
        throw e;
      }
      await requireUnchanged(subjects);
      if (attempt === maxAttempts || revisions() === expected) {
        throw e;
      }
    }
  }
}
