// The form that adds a comment to an open request, without a verdict.
import { useState } from "preact/hooks";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import { ActionButton } from "../parts/act";
import { errorText } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { write } from "../write";

export function CommentForm({ change, done }: { change: ChangeJson; done: () => void }) {
  const [text, setText] = useState("");
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy) {
      return;
    }
    setBusy(true);
    try {
      await write("ChangeService/Move", { id: change.id, move: "comment", comment: text.trim() });
      setText((current) => (current === text ? "" : current));
      setError("");
      done();
    } catch (err) {
      setError(errorText(err));
    }
    setBusy(false);
  };
  return (
    <form class="stack" onSubmit={submit}>
      <TextField id="new-comment" label="Add a comment" rows={2} value={text} error={error} change={setText} />
      {text.trim() && (
        <div class="btns">
          <ActionButton verb="change.comment" env={change.environment} type="submit" busy={busy}>
            Comment
          </ActionButton>
        </div>
      )}
    </form>
  );
}
