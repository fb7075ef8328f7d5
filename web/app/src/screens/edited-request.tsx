// The note on a draft or form that edits a change request.
import { screen } from "../address";
import type { EditedRequest } from "../draft";

export function EditedRequestNote({ request }: { request: EditedRequest | undefined }) {
  return request ? (
    <p class="small muted">
      This draft updates the request <a href={screen({ review: request.id })}>{request.title}</a>
      {request.needsApproval && ", which keeps its discussion and loses its approvals"}.
    </p>
  ) : null;
}
