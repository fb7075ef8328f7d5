// The descriptive fields of a flag, shared by the New flag dialog and the Settings tab.
import { useState } from "preact/hooks";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { orAbsent } from "../shared/flag-edits";
import { Chips } from "../parts/chips";
import { ErrorMessage, TextField } from "../parts/fields";
import { messageAt } from "../server/problems";

interface DetailProps {
  flag: FlagJson;
  problems: ProblemJson[];
  change: (fields: FlagJson) => void;
}

/**
 * Scopes compare owners exactly, so the owner is stored trimmed. The field keeps showing typed spaces, because the next key may follow one.
 */
function Owner({ flag: { owner = "" }, problems, change }: DetailProps) {
  const [typed, setTyped] = useState(owner);
  const type = (text: string) => {
    setTyped(text);
    change({ owner: text.trim() || undefined });
  };
  return (
    <TextField
      id="flag-owner"
      label="Owner"
      value={typed.trim() === owner ? typed : owner}
      change={type}
      error={messageAt(problems, "/owner")}
    />
  );
}

/** defaultExpiry returns the date in 90 days. */
const defaultExpiry = (): string => new Date(Date.now() + 90 * 86_400_000).toISOString().slice(0, 10);

interface DetailFieldsProps extends DetailProps {
  savedTags?: string[];
}

/** DescriptionField drops the invisible direction marks of pasted text, which the server rejects. */
export const DescriptionField = ({ flag, problems, change }: DetailProps) => (
  <TextField
    id="flag-description"
    label="Description"
    rows={2}
    value={flag.description ?? ""}
    change={(text) => change({ description: text.replace(/\p{Bidi_Control}/gu, "") || undefined })}
    error={messageAt(problems, "/description")}
  />
);

/** DetailFields edits the client visibility, owner, tags and expiry. */
export function DetailFields({ flag, problems, change, savedTags }: DetailFieldsProps) {
  const tags = flag.tags ?? [];
  const [editingDate, setEditingDate] = useState(false); // the date is empty while a part of it is retyped
  const expiryError = messageAt(problems, "/expires");
  const bookkeeping = (
    <>
      <div class="field-pair">
        <Owner flag={flag} problems={problems} change={change} />
        <div class="field">
          <span class="label">Tags</span>
          <Chips
            label="Tags"
            values={tags}
            known={savedTags ?? []}
            put={(kept, texts) => change({ tags: orAbsent([...new Set([...tags.slice(0, kept), ...texts])]) })}
            remove={(i) => change({ tags: orAbsent(tags.filter((_, j) => j !== i)) })}
          />
          <ErrorMessage text={messageAt(problems, "/tags")} />
        </div>
      </div>
      <div class="option">
        <label class="check">
          <input
            type="checkbox"
            checked={Boolean(flag.temporary)}
            onChange={(e) =>
              change(
                e.currentTarget.checked
                  ? { temporary: true, expires: flag.expires ?? defaultExpiry() }
                  : { temporary: undefined, expires: undefined },
              )
            }
          />
          Temporary
        </label>
        <p class="small muted">
          The flag is listed as stale after its expiry date. It is still served. A flag with the tag “permanent” is never listed.
        </p>
        {(flag.temporary || flag.expires || editingDate) && (
          <div class="inline">
            <label for="flag-expires">Expiry date</label>
            <input
              type="date"
              id="flag-expires"
              max="9999-12-31"
              aria-invalid={Boolean(expiryError)}
              value={flag.expires ?? ""}
              onFocus={() => setEditingDate(true)}
              onInput={(e) => change({ expires: e.currentTarget.value || undefined })}
            />
          </div>
        )}
        <ErrorMessage text={expiryError} />
      </div>
    </>
  );
  return (
    <>
      <div class="option">
        <label class="check">
          <input
            type="checkbox"
            aria-describedby="flag-visible-hint"
            checked={Boolean(flag.clientVisible)}
            onChange={(e) => change({ clientVisible: e.currentTarget.checked || undefined })}
          />
          Available to client-side SDKs
        </label>
        <p class="small muted" id="flag-visible-hint">
          Browsers and mobile apps get only flags with this setting. Anyone with a client-side key can read the result.
        </p>
      </div>
      {bookkeeping}
    </>
  );
}
