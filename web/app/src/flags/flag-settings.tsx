// The Settings tab of a flag: details, client visibility, expiry, and archiving or deleting it.
import { navigate, query, screen } from "../shared/address";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { FlagEditor } from "./flag-editor";
import { formatDay } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { CodeBlock } from "../parts/copy";
import { TextField } from "../parts/fields";
import { isReadOnly, missingRole } from "../shared/permissions";
import { messageAt } from "../server/problems";
import { flags } from "../server/store";
import { DescriptionField, DetailFields } from "./flag-details";
import { removeFlags } from "./flag-removal";
import { Triggers } from "../settings/triggers";

function Lifecycle({ editor: { env, state } }: { editor: FlagEditor }) {
  const { key = "", archived } = state.flag ?? {};
  const leaveIfDeleted = () => {
    if (query.value.get("flag") === key && !flags.value.get(env)?.has(key)) {
      navigate(screen({}));
    }
  };
  return (
    <section class="stack" aria-labelledby="lifecycle">
      <h2 id="lifecycle">Archive or delete</h2>
      <p class="muted">Both stop serving the flag, in the environments that you select. An archived flag can be unarchived at any time.</p>
      <div class="btns">
        {!archived && (
          <ActionButton verb="flag.archive" env={env} of={state.flag} onClick={() => removeFlags("archive", env, [key])}>
            Archive
          </ActionButton>
        )}
        <ActionButton
          verb="flag.delete"
          env={env}
          of={state.flag}
          class="btn danger"
          onClick={() => removeFlags("delete", env, [key], leaveIfDeleted)}
        >
          Delete
        </ActionButton>
      </div>
    </section>
  );
}

/** Details replaces the form for a viewer. */
function Details({ flag }: { flag: FlagJson }) {
  const pairs = {
    Name: flag.name,
    Description: flag.description,
    Owner: flag.owner,
    Tags: flag.tags?.join(", "),
    Temporary: flag.temporary ? "Yes" : "No",
    "Expiry date": flag.expires && formatDay(flag.expires),
    "Client-side SDKs": flag.clientVisible ? "Available" : "Not available",
    ...(flag.kind !== "config" && { "Off variant": flag.off || "default in code" }),
  };
  return (
    <section class="panel stack" aria-labelledby="details">
      <h2 id="details">Details</h2>
      <dl class="pairs">
        {Object.entries(pairs).flatMap(([label, value]) => [
          <dt key={label}>{label}</dt>,
          <dd key={`${label} value`}>{value || <span class="muted">none</span>}</dd>,
        ])}
      </dl>
    </section>
  );
}

function DetailsForm({ editor, save }: { editor: FlagEditor; save: () => void }) {
  const { env, flag, before, problems, readOnly, change } = editor;
  return (
    <form
      class="panel stack"
      aria-labelledby="details"
      onSubmit={(e) => {
        e.preventDefault();
        save();
      }}
    >
      <div class="head">
        <h2 id="details">Details</h2>
        <span class="muted small">{readOnly ?? `These settings apply to ${env}. A promotion copies them.`}</span>
      </div>
      <fieldset class="flag-form" aria-labelledby="details" disabled={Boolean(readOnly)}>
        <TextField
          id="flag-name"
          label="Name"
          value={flag.name ?? ""}
          change={(name) => change({ name: name || undefined })}
          error={messageAt(problems, "/name")}
        />
        <DescriptionField flag={flag} problems={problems} change={change} />
        <DetailFields flag={flag} savedTags={before.tags} problems={problems} change={change} />
        {flag.kind !== "config" && (
          <div class="field">
            <label for="off-variant">Off variant</label>
            <select
              id="off-variant"
              aria-describedby="off-variant-hint"
              value={flag.off ?? ""}
              onChange={(e) => change({ off: e.currentTarget.value || undefined })}
            >
              {flag.variants?.map((v) => (
                <option key={v.key}>{v.key}</option>
              ))}
              <option value="">default in code</option>
            </select>
            <p class="small muted" id="off-variant-hint">
              Users get it while targeting is off, the flag is killed, or a prerequisite is not met.
            </p>
          </div>
        )}
      </fieldset>
      <button class="hide" tabIndex={-1} aria-hidden="true" />
    </form>
  );
}

export function FlagSettings({ editor, save }: { editor: FlagEditor; save: () => void }) {
  const { env, state, flag } = editor;
  return (
    <>
      {isReadOnly(env) ? <Details flag={flag} /> : <DetailsForm editor={editor} save={save} />}
      {!missingRole("token.read") && <Triggers env={env} flag={flag.key} />}
      {!isReadOnly(env) && <Lifecycle editor={editor} />}
      <details>
        <summary>Saved definition as JSON</summary>
        <CodeBlock text={JSON.stringify(state.flag, null, 2)} label="the definition" />
      </details>
    </>
  );
}
