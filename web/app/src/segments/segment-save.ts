// Chooses the write that saves the draft of a segment.
import type { WriteOptionsJson } from "../api/hoist/v1/common_pb";
import { type SegmentDraft } from "../flags/draft";
import { withRemovedEnds } from "../flags/draft-edits";
import { incrementalEdit } from "./member-edit";
import { zoneOf } from "../shared/local-time";
import { startOf } from "../parts/when-field";
import { type Proposal, writeAt, type Written } from "../server/write";

/** A draft with more keys sends only the changed ones, if it can. */
const maxKeysOfPut = 5000;

export interface SegmentWrite {
  /** The number of keys that it uploads. */
  keyCount: number;
  /** It keeps the concurrent edits of other users, so the saved segment can differ from the draft. */
  isIncremental: boolean;
  send: (options: WriteOptionsJson, proposal: Proposal) => Promise<Written>;
}

const countKeys = (...lists: (string[] | undefined)[]) => lists.reduce((sum, list) => sum + (list?.length ?? 0), 0);

export function planSegmentWrite(environment: string, { segment, base, later, request, keepPlans }: SegmentDraft): SegmentWrite {
  const total = countKeys(segment.include, segment.exclude);
  // An incremental edit would be added to the content of an edited request, and not replace it.
  const edit = total > maxKeysOfPut && !request ? incrementalEdit(base.segment ?? {}, segment) : undefined;
  const send = (given: WriteOptionsJson, proposal: Proposal) => {
    const options = { ...given, keepPlans, startZone: later && zoneOf(later) };
    if (edit) {
      return writeAt(startOf(later), "SegmentService/EditMembers", { ...edit, environment, write: options }, proposal);
    }
    const write = options.dryRun ? options : { ...options, expectedRevision: base.revision };
    const put = { environment, segment: withRemovedEnds(segment, base.segment, request), write };
    return writeAt(startOf(later), "SegmentService/Put", put, proposal);
  };
  return { keyCount: edit ? countKeys(edit.add, edit.remove) : total, isIncremental: Boolean(edit), send };
}
