import { RecordKind, type Difference, type FollowResponse, type Record } from "./api/hoist/v1/sync_pb.js";
import { compile } from "./evaluator/environment.js";
import type { Flag } from "./evaluator/flag.js";

/** The maximum number of records of one diff that are examined for kills. */
const MAX_SEARCHED = 1000;

/** Finds the kills in diffs that have arrived but are not applied yet. It has to see every frame of a stream. */
export class KillFinder {
  /** The parts of the newest diff, if its latest part is the newest frame. */
  #parts: Difference[] = [];

  observe(frame: FollowResponse["frame"]): void {
    if (frame.case !== "difference" || !this.#parts.at(-1)?.more) this.#parts = [];
    if (frame.case === "difference") this.#parts.push(frame.value);
  }

  /**
   * If the newest frame completed a diff, returns the flags that can be served ahead of it without splitting a change.
   *
   * A kill of a flag without an off variant arrives as a disabled flag, which may also be part of a larger change. The diff has only the
   * newest version of that change's other definitions, so a disabled flag is taken only if nothing else is as new.
   */
  kills(): { epoch: string; revision: number; flags: Flag[] } | undefined {
    const last = this.#parts.at(-1);
    if (!last || last.more) return undefined;
    const others = new Set(last.memberEdits.map(({ revision }) => revision));
    const found = [];
    let searched = 0;
    for (const { upserts } of this.#parts.splice(0)) {
      for (const record of upserts) {
        // A revision with any other record cannot be served ahead, so only the first record of a large write is examined.
        if (others.has(record.revision)) continue;
        const flag = ++searched <= MAX_SEARCHED ? switchedOff(record) : undefined;
        if (flag) found.push({ revision: record.revision, flag });
        else others.add(record.revision);
      }
    }
    const newestOther = last.removals.length > 0 ? Infinity : [...others].reduce((a, b) => (a > b ? a : b), -1n);
    const flags = found.flatMap(({ revision, flag }) =>
      (flag.constant?.label === "kill" ? !others.has(revision) : revision > newestOther) ? [flag] : [],
    );
    return { epoch: last.epoch, revision: Number(last.to), flags };
  }
}

/** Whether a flag is killed or disabled. */
export function isSwitchedOff(flag: Flag | undefined): boolean {
  return flag?.constant?.label === "kill" || flag?.constant?.reason === "DISABLED";
}

/** Rules out most flags that are neither killed nor disabled, without compiling their JSON. */
export function mayBeSwitchedOff(record: string): boolean {
  return !record.includes('"enabled":true') || record.includes('"label":"kill"') || record.includes('"enabled":false');
}

/** Returns the flag of a record if it is killed or disabled. */
function switchedOff({ kind, key, body, form }: Record): Flag | undefined {
  if (kind !== RecordKind.FLAG || form !== 0) return undefined;
  const record = Buffer.from(body.buffer, body.byteOffset, body.length).toString();
  if (!mayBeSwitchedOff(record)) return undefined;
  try {
    const flag = compile(key, record) as Flag;
    return isSwitchedOff(flag) ? flag : undefined;
  } catch {
    return undefined; // reported when the diff is applied
  }
}
