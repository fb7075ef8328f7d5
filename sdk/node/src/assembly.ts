import { RecordKind, type Difference, type Progress, type Record, type SnapshotPart } from "./api/hoist/v1/sync_pb.js";
import { Batch } from "./batch.js";
import { Copy } from "./copy.js";
import { SEGMENT } from "./evaluator/clause.js";
import type { Steps } from "./evaluator/steps.js";

/** A frame does not connect to the local state, so the next stream must begin with a snapshot. */
export class Gap extends Error {}

/**
 * Assembles the frames of one stream. Diffs update `copy` in place and only advance it. A snapshot creates a new copy, which may be older
 * than the served copy.
 */
export class Assembly {
  /** The number of parts of an incomplete snapshot or diff, and their definitions. */
  #parts = 0;
  #batch = new Batch();
  /** The pieces of a large body, which may split a UTF-8 character. */
  #pieces: Record[] = [];
  /** The server cannot resume from the served state. Cleared when the result is published. */
  reset = false;
  /** The server has sent a snapshot. Cleared when the result is published. */
  hasOwnSnapshot = false;
  /** The records of an incomplete diff. They are not decoded yet, because the other stream may deliver the change first. */
  #upserts: Record[][] = [];

  constructor(
    /** The state that the stream resumes from, or has delivered. */
    public copy: Copy,
  ) {}

  /**
   * Continues from the served copy, which the other stream may have replaced. It keeps a snapshot that is not served yet, because that may
   * have to replace the served copy, such as a cache file of another token.
   */
  catchUp(served: Copy): void {
    if (!this.hasOwnSnapshot && this.#continues(served.epoch) && this.copy.revision <= served.revision) this.copy = served;
  }

  /** Discards the position. The next snapshot may be from a different history. */
  takeReset(): void {
    this.copy = new Copy();
    this.reset = true;
  }

  /** Buffers a snapshot part, and returns whether it was the last. Unreadable definitions keep their version from `served`. */
  *snapshot(part: SnapshotPart, served: Copy): Steps<boolean> {
    if (part.epoch === "") throw new Error("a snapshot has no epoch");
    if (part.index !== this.#parts) throw new Error(`received snapshot part ${part.index}, expected part ${this.#parts}`);
    yield* this.#decode(part.records);
    if (!part.last) return false;
    const batch = this.#takeBatch();
    this.copy = new Copy(part.epoch, Number(part.revision), Number(part.revision), Number(part.changedAt));
    this.copy.apply(batch, served);
    this.hasOwnSnapshot = true;
    return true;
  }

  /** Buffers a part of a diff. After the last part, applies the diff and returns the changed names, in the last step. */
  *difference(part: Difference): Steps<string[] | undefined> {
    const { copy } = this;
    // An overlap is harmless, because records carry whole definitions. Changes in a gap would be lost permanently.
    if (!this.#continues(part.epoch) || part.from > copy.revision) {
      throw new Gap(`gap in the stream: received a diff from revision ${part.from} at revision ${copy.revision}`);
    }
    this.#upserts.push(part.upserts);
    if (part.more) return undefined;
    const upserts = this.#upserts.splice(0);
    if (part.to <= copy.revision) return [];
    for (const records of upserts) yield* this.#decode(records);
    const batch = this.#takeBatch();
    for (const removal of part.removals) yield* batch.add(nameOf(removal), null);
    // Check all edits first, so that a partly applied diff is never served.
    const edits = part.memberEdits.map((edit) => {
      const segment = copy.unreadable.has(SEGMENT + edit.segment) ? undefined : copy.segments.get(edit.segment);
      if (segment?.includedAfter(edit) !== edit.included) throw new Gap(`an edit does not match segment ${JSON.stringify(edit.segment)}`);
      return { segment, edit };
    });
    for (const { segment, edit } of edits) segment.edit(edit);
    const changed = edits.map(({ segment }) => SEGMENT + segment.key).concat(copy.apply(batch), copy.advance(Number(part.to)));
    copy.changed = Number(part.to);
    copy.changedAt = Number(part.changedAt);
    return changed;
  }

  /** Records that nothing else has changed up to the mark's revision. Returns the names that no longer follow an early kill. */
  progress(mark: Progress): string[] {
    if (!this.#continues(mark.epoch) || this.#parts + this.#upserts.length > 0)
      throw new Gap("gap in the stream: unexpected progress mark");
    return this.copy.advance(Number(mark.revision));
  }

  #continues(epoch: string): boolean {
    return epoch !== "" && epoch === this.copy.epoch;
  }

  /** Adds the records of one part to the batch. */
  *#decode(records: Record[]): Steps {
    this.#parts++;
    const pieces = this.#pieces;
    for (const record of records) {
      const name = nameOf(record);
      if (pieces[0] && nameOf(pieces[0]) !== name) throw truncated(pieces[0]);
      if (record.more || pieces.length > 0) pieces.push(record);
      if (record.more) continue;
      const body = pieces.length > 0 ? Buffer.concat(pieces.splice(0).map(({ body }) => body)) : record.body;
      const json = Buffer.from(body.buffer, body.byteOffset, body.length).toString();
      yield* this.#batch.add(name, record.form === 0 ? json : new TypeError(`${JSON.stringify(name)}: unsupported schema version`));
    }
  }

  #takeBatch(): Batch {
    if (this.#pieces[0]) throw truncated(this.#pieces[0]);
    const batch = this.#batch;
    this.#batch = new Batch();
    this.#parts = 0;
    return batch;
  }
}

function truncated(record: Record): Error {
  return new Error(`the record ${JSON.stringify(nameOf(record))} is truncated`);
}

function nameOf({ kind, key }: { kind: RecordKind; key: string }): string {
  return kind === RecordKind.FLAG ? key : kind === RecordKind.SEGMENT ? SEGMENT + key : `unknown/${key}`;
}
