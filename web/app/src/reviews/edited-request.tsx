// The title of the change request that a draft or form edits, and a note on that request.
import { screen } from "../shared/address";
import type { EditedRequest } from "../flags/draft";

interface Props {
  request: EditedRequest | undefined;
  rename: (newTitle: string) => void;
  /** Unless a title is typed, the edit replaces the title with a generated one. */
  generatesTitle?: boolean;
}

export function EditedRequestFields({ request, rename, generatesTitle = request?.hasGeneratedTitle }: Props) {
  return request ? (
    <div class="field">
      <label for="request-title">Title of the request</label>
      <input
        id="request-title"
        autocomplete="off"
        aria-describedby="request-note"
        placeholder={generatesTitle ? "Generated from the changes" : request.title}
        value={request.newTitle ?? (generatesTitle ? "" : request.title)}
        onInput={(e) => rename(e.currentTarget.value)}
      />
      <p class="small muted" id="request-note">
        This draft updates the request <a href={screen({ review: request.id })}>{request.title}</a>
        {request.needsApproval && ", which keeps its discussion and loses its approvals"}.
        {generatesTitle && !request.newTitle?.trim() && (
          <>
            {" "}
            A generated title replaces that title.{" "}
            <button class="link" type="button" onClick={() => rename(request.title)}>
              Keep the title
            </button>
          </>
        )}
      </p>
    </div>
  ) : null;
}
