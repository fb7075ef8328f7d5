// The dialog that adds or edits an integration, which the API calls a notification target.
import { navigate, screen } from "../shared/address";
import { api, isTaken } from "../server/api";
import type { NotificationSettingsJson, NotificationTargetJson } from "../api/hoist/v1/notification_pb";
import { fieldSaver } from "../shared/field-save";
import { formState, SelectField, TermsField } from "../parts/choices";
import { CopyButton } from "../parts/copy";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { write } from "../server/write";
import { environmentKeys, flagOwners, settingsChanged } from "./settings-section";

export const formats = new Map([
  ["slack", { name: "Slack", hint: "In Slack, create an incoming webhook for the channel, and paste its URL." }],
  [
    "teams",
    { name: "Microsoft Teams", hint: "In Teams, create a workflow that posts webhook requests to the channel, and paste its URL." },
  ],
  ["json", { name: "Webhook", hint: "hoist sends each event to this URL as signed JSON." }],
]);

const severities = [
  ["", "Any"],
  ["warning", "Warning"],
  ["critical", "Critical"],
] as const;

const commonEvents = [
  "flag.*",
  "flag.killed",
  "flag.changed",
  "flag.stale",
  "segment.*",
  "rollout.*",
  "rollout.rolled_back",
  "rollout.warning",
  "rollout.alarm",
  "rollout.completed",
  "guard.*",
  "change.*",
  "change.opened",
  "promotion.*",
  "experiment.*",
  "schedule.*",
  "*.frozen",
  "token.*",
];

/** The settings of a target, with the revisions of its URL and secret in place of their unreadable values. */
type Editable = NotificationSettingsJson & Pick<NotificationTargetJson, "urlRevision" | "secretRevision">;

const editable = ({ settings, urlRevision, secretRevision }: NotificationTargetJson): Editable => ({
  ...settings,
  urlRevision,
  secretRevision,
});

function describeField(field: keyof Editable, current: Editable): string {
  if (field === "urlRevision" || field === "secretRevision") {
    return field === "urlRevision" ? "the URL" : "the signing secret";
  }
  return `the ${field === "format" ? "type" : field} to “${[current[field] ?? []].flat().join(", ")}”`;
}

const newSecret = (): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => byte.toString(16).padStart(2, "0")).join("");

function SecretField({ secret, stored, change }: { secret: string; stored: boolean; change: (secret: string) => void }) {
  const hint =
    "The receiver verifies signatures with it. It is not shown again. To rotate it, enter the old and the new secret on separate lines.";
  return (
    <div class="field">
      <TextField
        id="integration-secret"
        label="Signing secret"
        rows={2}
        spellcheck={false}
        required={!stored}
        placeholder={stored ? "Unchanged" : undefined}
        hint={hint}
        value={secret}
        change={change}
      />
      <div class="btns under-field">
        <button type="button" class="btn" onClick={() => change(newSecret())}>
          Generate
        </button>
        {secret && <CopyButton text={secret} label="the signing secret" />}
      </div>
    </div>
  );
}

type Filters = Required<Pick<NotificationSettingsJson, "events" | "environments" | "owners" | "severity">>;

/** unknownHint names the values that match nothing today. The server accepts them, so a misspelt filter would silently drop every event. */
function unknownHint(values: string[], known: string[], noun: string): string {
  const unknown = values.filter((value) => !known.includes(value));
  return unknown.length > 0 ? `No ${noun} ${unknown.map((value) => `“${value}”`).join(" or ")}.` : "";
}

function FilterFields({
  value: { events, environments, owners, severity },
  set,
}: {
  value: Filters;
  set: (changes: Partial<Filters>) => void;
}) {
  const exactKeys = environments.filter((key) => !/[*?[]/.test(key));
  return (
    <fieldset class="stack field-group">
      <legend>Filters</legend>
      <p class="small muted">An event must pass every filter that is set. Without filters, all events are sent.</p>
      <div class="field-pair">
        <TermsField
          id="integration-events"
          label="Events"
          hint="Such as flag.killed or rollout.*"
          value={events}
          suggestions={commonEvents}
          change={(next) => set({ events: next })}
        />
        <TermsField
          id="integration-environments"
          label="Environments"
          hint={unknownHint(exactKeys, environmentKeys(), "environment has the key") || "Keys, or patterns such as prod*"}
          value={environments}
          suggestions={environmentKeys()}
          change={(next) => set({ environments: next })}
        />
        <TermsField
          id="integration-owners"
          label="Owners"
          hint={unknownHint(owners, flagOwners(), "flag has the owner") || "Owners of flags and segments"}
          value={owners}
          suggestions={flagOwners()}
          change={(next) => set({ owners: next })}
        />
        <SelectField
          id="integration-severity"
          label="Minimum severity"
          hint="Kills and rollbacks are critical."
          options={severities}
          value={severity === "info" ? "" : severity}
          change={(next) => set({ severity: next })}
        />
      </div>
    </fieldset>
  );
}

/** editIntegration opens the dialog for a target, or for a new one. */
export function editIntegration(target?: NotificationTargetJson): void {
  const { format = "slack", description = "", events = [], environments = [], owners = [], severity = "" } = target?.settings ?? {};
  const form = formState({ key: target?.key ?? "", url: "", secret: "", format, description, events, environments, owners, severity });
  const entered = () => {
    const { key, url, secret, ...settings } = form.value;
    return { key: key.trim(), url: url.trim() || undefined, secret: (settings.format === "json" && secret.trim()) || undefined, settings };
  };
  const update = fieldSaver<Editable, string>({
    opened: editable(target ?? {}),
    describe: describeField,
    read: async () => {
      const { target: current = {} } = await api.read("NotificationService/Get", {
        key: target?.key,
        read: { consistency: "CONSISTENCY_LINEARIZABLE" },
      });
      return { value: editable(current), version: current.revision ?? "0" };
    },
    write: (merged, _, expectedRevision) => {
      const settings = { ...merged, urlRevision: undefined, secretRevision: undefined };
      return write("NotificationService/Update", { ...entered(), settings, write: { expectedRevision } });
    },
  });
  openDialog({
    title: target ? `Edit ${target.key}` : "Add integration",
    text: "The URL is stored encrypted, and is not shown again.",
    wide: true,
    more: () => {
      const { value, set } = form;
      return (
        <>
          <div class="field-pair">
            <SelectField
              id="integration-format"
              label="Type"
              options={[...formats].map(([key, { name }]) => [key, name])}
              value={value.format}
              change={(next) => set({ format: next })}
            />
            {!target && (
              <TextField
                id="integration-key"
                label="Name"
                placeholder="For example, releases"
                required
                focus
                value={value.key}
                change={(key) => set({ key })}
              />
            )}
          </div>
          <TextField
            id="integration-url"
            label="Webhook URL"
            spellcheck={false}
            required={!target}
            placeholder={target ? "Unchanged" : "https://"}
            hint={formats.get(value.format)?.hint}
            value={value.url}
            change={(url) => set({ url })}
          />
          {value.format === "json" && (
            <SecretField secret={value.secret} stored={Boolean(target?.secretRevision)} change={(secret) => set({ secret })} />
          )}
          <TextField
            id="integration-description"
            label="Description (optional)"
            value={value.description}
            change={(text) => set({ description: text })}
          />
          <FilterFields value={value} set={set} />
        </>
      );
    },
    action: target ? "Save" : "Add",
    shows: [],
    act: async () => {
      const request = entered();
      if (target) {
        await update({
          ...request.settings,
          ...(request.url && { urlRevision: "replaced" }),
          ...(request.secret && { secretRevision: "replaced" }),
        });
        settingsChanged(`Saved: ${target.key}`);
        return;
      }
      await write("NotificationService/Create", request).catch((e: unknown) => {
        throw isTaken(e) ? new Error(`An integration named ${request.key} already exists. Choose another name, or edit that one.`) : e;
      });
      navigate(screen({ at: "settings", section: "integrations", integration: request.key }));
      settingsChanged(`Added: ${request.key}. Send a test to check the URL.`);
    },
  });
}
