// Who made a write. For a change request, that is its author and not the user who applied it.
import type { AuditEvidenceJson, AuditRowJson } from "../api/hoist/v1/audit_pb";
import { screen } from "../shared/address";
import { actorName } from "./basics";

/** A version or an audit event. */
export type Write = Pick<AuditRowJson, "actor" | "origin" | "evidence" | "target">;

/**
 * originOf returns the users and the request behind a write. The evidence is needed for an automatic write, and for a request that is no
 * longer retained. A request's own events are attributed to their actors.
 */
function originOf({ actor, origin, evidence, target }: Write): AuditEvidenceJson {
  if (evidence?.cause || (evidence?.changeId && !origin && !target?.startsWith("change/"))) {
    return evidence;
  }
  return { ...origin, authors: (origin?.authors ?? [actor]).map(actorName), approvers: origin?.approvers?.map(actorName) };
}

/** authorNames returns the authors of a write's request, or else its actor. */
export const authorNames = (write: Write): string => originOf(write).authors?.join(" and ") ?? "";

/** attributionPrefix returns "AUTHOR, approved by APPROVER", or only the author if there were no approvals. */
function attributionPrefix(write: Write): string {
  const { approvers, cause } = originOf(write);
  const names = [authorNames(write), approvers?.join(" and ")].filter(Boolean).join(", approved by ");
  return cause && write.actor?.kind !== "user" ? `automatic (${cause}), started by ${names}` : names;
}

/** attributionText is Attribution as plain text. */
export function attributionText(write: Write): string {
  const { changeId, title } = originOf(write);
  return attributionPrefix(write) + (changeId ? `: ${title}` : "");
}

/** Attribution shows "AUTHOR, approved by APPROVER: TITLE" with a link to the request, or the actor of a direct write. */
export function Attribution({ write }: { write: Write }) {
  const { changeId, title } = originOf(write);
  return (
    <>
      {attributionPrefix(write)}
      {changeId && (
        <>
          : <a href={screen({ review: changeId })}>{title}</a>
        </>
      )}
    </>
  );
}
