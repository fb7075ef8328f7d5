import { RecordKind, type Difference, type FollowResponse, type Record } from "./api/hoist/v1/sync_pb.js";
import { compile } from "./evaluator/environment.js";
import type { Flag } from "./evaluator/flag.js";

/** A larger diff is not searched, because that would take about as long as applying it. */
const MAX_RECORDS = 1000;

/** Finds the kills in diffs that have arrived but are not applied yet. It has to see every frame of a stream. */
export class KillFinder {
  /** The records of the newest diff, up to one part beyond the limit. */
  #records: Record[] = [];
  /** The last part of that diff, if it is the newest frame. */
  #last: Difference | undefined;

  observe(frame: FollowResponse["frame"]): void {
    if (this.#last) this.#records = [];
    this.#last = undefined;
    if (frame.case !== "difference") return;
    if (this.#records.length <= MAX_RECORDS) this.#records = this.#records.concat(frame.value.upserts);
    if (!frame.value.more) this.#last = frame.value;
  }

  /**
   * If the newest frame completed a diff, returns the flags that can be served ahead of it without splitting a change.
   *
   * A kill of a flag without an off variant arrives as a disabled flag, which may also be part of a larger change. The diff has only the
   * newest version of that change's other definitions, so a disabled flag is taken only if nothing else is as new.
   */
  kills(): { epoch: string; revision: number; flags: Flag[] } | undefined {
    const last = this.#last;
    if (!last || this.#records.length > MAX_RECORDS) return undefined;
    const found = this.#records.map((record) => ({ revision: Number(record.revision), flag: switchedOff(record) }));
    const others = [...found.filter(({ flag }) => !flag), ...last.memberEdits].map(({ revision }) => Number(revision));
    const newestOther = last.removals.length > 0 ? Infinity : Math.max(-1, ...others);
    const flags = found.flatMap(({ revision, flag }) =>
      flag && (flag.constant?.label === "kill" ? !others.includes(revision) : revision > newestOther) ? [flag] : [],
    );
    return { epoch: last.epoch, revision: Number(last.to), flags };
  }
}

/** Returns the flag of a record if it is killed or disabled. */
function switchedOff({ kind, key, body, form }: Record): Flag | undefined {
  if (kind !== RecordKind.FLAG || form !== 0) return undefined;
  const record = Buffer.from(body.buffer, body.byteOffset, body.length).toString();
  if (record.includes('"enabled":true') && !record.includes('"label":"kill"')) return undefined;
  try {
    const flag = compile(key, record) as Flag;
    return flag.constant?.label === "kill" || flag.constant?.reason === "DISABLED" ? flag : undefined;
  } catch {
    return undefined; // reported when the diff is applied
  }
}
