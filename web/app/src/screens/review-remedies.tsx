// The buttons that lead out of a request's status or blockers, and the note on a draft that edits a request.
import { screen } from "../address";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import { editableItems, editItem } from "../change-draft";
import type { EditedRequest } from "../draft";
import { ActionButton } from "../parts/act";
import { onDemand } from "../parts/dialog";
import { allows, isBlocked } from "../review-status";

/** Remedies opens the request's items as drafts, and links to the screens where the cause of a blocker is removed. */
export function Remedies({ change }: { change: ChangeJson }) {
  const { environment: env, blockers = [] } = change;
  const items = editableItems(change);
  const primary = items.length === 1 && (change.status === "CHANGES_REQUESTED" || blockers.some((b) => b.code === "CONFLICT"));
  const blockedFlags = isBlocked(change) && !primary ? blockers.flatMap((b) => (b.code !== "FROZEN" && /\bflag "([^"]+)"/.exec(b.message ?? "")?.[1]) || []) : [];
  return (
    <>
      {items.map((item) => (
        <ActionButton key={`${item.kind}/${item.key}`} verb={item.kind === "segment" ? "segment.put" : "flag.put"} env={env} class={primary ? "btn primary" : "btn remedy"} onClick={() => onDemand(() => editItem(change, item))}>
          {`Edit${items.length === 1 && change.items?.length === 1 ? "" : ` ${item.key}`}${allows(change, "edit") ? "" : " as a new draft"}`}
        </ActionButton>
      ))}
      {[...new Set(blockedFlags)].map((flag) => (
        <a key={flag} class="btn remedy" href={screen({ env, flag })}>
          Open {flag}
        </a>
      ))}
      {blockers.some((b) => b.code === "FROZEN") && (
        <a class="btn" href={screen({ env, at: "activity" })}>
          Show the freeze
        </a>
      )}
    </>
  );
}

export function EditedRequestNote({ request }: { request: EditedRequest | undefined }) {
  return request ? (
    <p class="small muted">
      This draft updates the request <a href={screen({ review: request.id })}>{request.title}</a>, which keeps its discussion and loses its approvals.
    </p>
  ) : null;
}
