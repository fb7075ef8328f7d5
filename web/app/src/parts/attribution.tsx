// Who made a write. For a change request, that is its author and not the user who applied it.
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import { screen } from "../address";
import { actorName } from "./basics";

/** A version or an audit event. */
export type Write = Pick<AuditRowJson, "actor" | "origin">;

/** authorNames returns the authors of a write's request, or else its actor. */
export const authorNames = ({ actor, origin }: Write): string => (origin?.authors ?? [actor]).map(actorName).join(" and ");

/** attributionPrefix returns "AUTHOR, approved by APPROVER", or only the author if there were no approvals. */
const attributionPrefix = (write: Write): string =>
  [authorNames(write), write.origin?.approvers?.map(actorName).join(" and ")].filter(Boolean).join(", approved by ");

/** attributionText is Attribution as plain text. */
export const attributionText = (write: Write): string => attributionPrefix(write) + (write.origin ? `: ${write.origin.title}` : "");

/** Attribution shows "AUTHOR, approved by APPROVER: TITLE" with a link to the request, or the actor of a direct write. */
export function Attribution({ write }: { write: Write }) {
  const { origin } = write;
  return (
    <>
      {attributionPrefix(write)}
      {origin && (
        <>
          : <a href={screen({ review: origin.changeId })}>{origin.title}</a>
        </>
      )}
    </>
  );
}
