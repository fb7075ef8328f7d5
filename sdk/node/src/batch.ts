import { SEGMENT } from "./evaluator/clause.js";
import { compile } from "./evaluator/environment.js";
import type { KeyLists, Segment } from "./evaluator/segment.js";
import type { Steps } from "./evaluator/steps.js";

/** The number of characters of JSON that take about a millisecond to compile. */
export const STEP_SIZE = 32 << 10;

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
/** The start of a segment, up to the first of its lists that has several keys. */
const LIST_START = new RegExp(String.raw`^\{(?:"\w+":(?:${STRING}|\[${STRING}\]),)*"(include|exclude)":\[(?=${STRING},")`);
/** Keys of a list, without its last. */
const KEYS = new RegExp(`(?:${STRING},(?=")){1,1000}`, "y");

/** The definitions that one change writes, by name. An Error is a definition that cannot be read, and null is a removal. */
export class Batch {
  /** As JSON, because flags are compiled on first use. */
  readonly flags = new Map<string, string | Error | null>();
  /** Compiled, because one segment can be too large to compile during an evaluation. */
  readonly segments = new Map<string, Segment | Error | null>();
  /** The number of characters in `flags`. */
  flagSize = 0;
  #sizeOfStep = 0;

  /** Adds a definition, in place of any earlier one of that name. */
  *add(name: string, record: string | Error | null): Steps {
    const size = name.length + (typeof record === "string" ? record.length : 0);
    if (name.startsWith(SEGMENT)) {
      this.segments.set(name, typeof record === "string" ? yield* compileSegment(name, record) : record);
    } else {
      this.flags.set(name, record);
      this.flagSize += size;
    }
    if ((this.#sizeOfStep += size) <= STEP_SIZE) return;
    this.#sizeOfStep = 0;
    yield;
  }
}

/** Moves the keys of long lists out of the JSON in steps, because `JSON.parse` cannot pause. The rest is compiled as usual. */
function* compileSegment(name: string, record: string): Steps<Segment | Error> {
  const lists: KeyLists = { record, include: new Set(), exclude: new Set() };
  let rest = record;
  try {
    for (let start; rest.length > STEP_SIZE && (start = LIST_START.exec(rest));) {
      const list = lists[start[1] as "include" | "exclude"];
      let end = start[0].length;
      for (let keys; (KEYS.lastIndex = end), (keys = KEYS.exec(rest)?.[0]); end += keys.length) {
        for (const key of JSON.parse(`[${keys.slice(0, -1)}]`) as string[]) list.add(key);
        yield;
      }
      rest = start[0] + rest.slice(end);
    }
  } catch (cause) {
    return new TypeError(`${JSON.stringify(name)}: a list has an invalid key`, { cause });
  }
  try {
    return compile(name, rest, lists) as Segment;
  } catch (error) {
    return error as Error;
  }
}
