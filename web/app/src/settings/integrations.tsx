// The Integrations section of Settings: notification targets with their health and last deliveries.
import { useState } from "preact/hooks";
import { navigate, query, screen } from "../shared/address";
import { api } from "../server/api";
import type { NotificationDeliveryJson, NotificationSettingsJson, NotificationTargetJson } from "../api/hoist/v1/notification_pb";
import { counted } from "../shared/format";
import { ActionButton } from "../parts/act";
import { actorName, Icon, type IconName, When } from "../parts/basics";
import { CodeBlock } from "../parts/copy";
import { errorText, openDialog, toast } from "../parts/dialog";
import { Shown } from "../shared/shown";
import { required } from "../shared/shown-objects";
import { write } from "../server/write";
import { editIntegration, formats } from "./integration-form";
import { Detail, SettingsState, Section, settingsChanged, SettingsTable, useSettings } from "./settings-section";

const addressOf = (integration?: string) => screen({ at: "settings", section: "integrations", integration });

/** The states of targets and the results of deliveries, each with its label, badge class and icon. */
const badges = new Map<string, [string, string, IconName]>([
  ["unused", ["Nothing sent yet", "", "minus"]],
  ["ok", ["Healthy", "live", "check"]],
  ["failing", ["Failing", "harm", "warn"]],
  ["undecryptable", ["Cannot be decrypted", "harm", "lock"]],
  ["delivered", ["Delivered", "live", "check"]],
  ["retrying", ["Retrying", "", "clock"]],
  ["failed", ["Failed", "harm", "warn"]],
]);

function Status({ state = "", detail }: { state: string | undefined; detail: string | undefined }) {
  const [label, kind, icon] = badges.get(state) ?? [state, "", "minus"];
  return (
    <>
      <span class={`badge ${kind}`}>
        <Icon name={icon} />
        {label}
      </span>
      <Detail>{detail}</Detail>
    </>
  );
}

const typeOf = (target: NotificationTargetJson): string =>
  formats.get(target.settings?.format ?? "")?.name ?? target.settings?.format ?? "";

function describeFilters({ events, environments, owners, severity }: NotificationSettingsJson = {}): string {
  const limits = [
    environments?.length && `in ${environments.join(", ")}`,
    owners?.length && `owned by ${owners.join(", ")}`,
    severity && severity !== "info" && `at least ${severity}`,
  ];
  return [events?.join(", ") || "All events", ...limits].filter(Boolean).join("; ");
}

const outcomeOf = ({ error, httpStatus }: NotificationDeliveryJson): string => error || (httpStatus ? `HTTP ${httpStatus}` : "");

function testResult(key: string | undefined, delivery: NotificationDeliveryJson | undefined): { text: string; harm?: boolean } {
  if (delivery?.result === "delivered") {
    return { text: `Test delivered to ${key}.` };
  }
  const pending = !delivery || delivery.result === "queued";
  return {
    text: pending ? `The test of ${key} has no result yet. Check its deliveries.` : `Test failed for ${key}: ${outcomeOf(delivery)}`,
    harm: true,
  };
}

function TestButton({ target: { key }, quiet }: { target: NotificationTargetJson; quiet?: boolean }) {
  const [busy, setBusy] = useState(false);
  const send = async () => {
    setBusy(true);
    try {
      toast.value = testResult(key, (await write("NotificationService/Test", { key })).delivery);
    } catch (e) {
      toast.value = { text: errorText(e), harm: true };
    }
    setBusy(false);
    settingsChanged();
  };
  return (
    <ActionButton
      verb="notification.test"
      class={quiet ? "btn quiet" : "btn primary"}
      label={quiet ? `Send test to ${key}` : undefined}
      busy={busy}
      onClick={() => void (busy || send())}
    >
      Send test
    </ActionButton>
  );
}

function deleteIntegration(target: NotificationTargetJson): void {
  const { key, status } = target;
  const shown = new Shown(target, {
    name: `integration ${key}`,
    read: async () => required((await api.read("NotificationService/Get", { key })).target),
    essence: (t) => t.revision,
    events: () => [{ target: `notification/${key}` }],
    revision: (t) => t.revision,
  });
  const queuedNote = status?.queued ? `, and loses ${counted(Number(status.queued), "queued notification")}` : "";
  openDialog({
    title: `Delete ${key}?`,
    text: `It receives no further notifications${queuedNote}. Its URL and secret cannot be recovered.`,
    action: "Delete",
    danger: true,
    shows: [shown],
    act: async () => {
      await write("NotificationService/Delete", { key, write: { expectedRevision: shown.revision } });
      navigate(addressOf(), true);
      settingsChanged(`Deleted: ${key}`);
    },
  });
}

function Integration({ name }: { name: string }) {
  const loaded = useSettings(() => api.read("NotificationService/Get", { key: name }), name, "notification.read");
  const { target, deliveries = [] } = loaded.data ?? {};
  const { state, error, delivered, queued, dropped, droppedReason } = target?.status ?? {};
  const actions = target && (
    <>
      <ActionButton verb="notification.delete" class="btn danger" onClick={() => deleteIntegration(target)}>
        Delete
      </ActionButton>
      <ActionButton verb="notification.update" onClick={() => editIntegration(target)}>
        Edit
      </ActionButton>
      <TestButton target={target} />
    </>
  );
  return (
    <>
      <Section title={name} about={target?.settings?.description} actions={actions}>
        <SettingsState of={loaded} noun={loaded.role ? "integrations" : "integration"} />
        {target && (
          <dl class="pairs settings-pairs">
            <dt>Status</dt>
            <dd>
              <Status state={state} detail={error} />
            </dd>
            <dt>Type</dt>
            <dd>{typeOf(target)}</dd>
            <dt>Sends</dt>
            <dd>{describeFilters(target.settings)}</dd>
            <dt>Notifications</dt>
            <dd>
              {delivered ?? 0} delivered, {queued ?? 0} queued, {dropped ?? 0} dropped{droppedReason && ` (${droppedReason})`}
            </dd>
            <dt>{target.secretRevision ? "URL and secret" : "URL"}</dt>
            <dd>Stored encrypted</dd>
            <dt>URL set by</dt>
            <dd>{target.urlSetBy ? actorName(target.urlSetBy) : "Unknown"}</dd>
            <dt>Last edited</dt>
            <dd>
              <When at={target.updatedAt} /> by {actorName(target.updatedBy)}
            </dd>
          </dl>
        )}
      </Section>
      {target && (
        <Section title="Last deliveries" about="A failed notification is retried for up to 72 hours. Tests are not retried.">
          <SettingsTable
            label="Last deliveries"
            rows={deliveries}
            rowKey={(delivery) => delivery.id}
            empty="No deliveries yet."
            columns={[
              { title: "Event", cell: (delivery) => delivery.type },
              { title: "Subject", cell: ({ subject, environment }) => [subject, environment].filter(Boolean).join(" in ") },
              { title: "Result", cell: (delivery) => <Status state={delivery.result} detail={outcomeOf(delivery)} /> },
              { title: "Attempts", cell: (delivery) => delivery.attempts },
              { title: "Last attempt", cell: (delivery) => <When at={delivery.attemptedAt} /> },
            ]}
          />
        </Section>
      )}
    </>
  );
}

const MissingKey = () => (
  <div class="panel stack" id="missing-secrets-key">
    <h3>Integrations need a secrets key</h3>
    <p>
      hoist encrypts webhook URLs, and this server has no key for that. A single server creates its own, or logs why it could not. For a
      cluster, an operator must create one key, copy it to every server, and start each server with{" "}
      <code>--secrets-key-file secrets.key</code>.
    </p>
    <CodeBlock text="openssl rand -hex 32 > secrets.key" label="the command" />
  </div>
);

function IntegrationList() {
  const loaded = useSettings(() => api.read("NotificationService/List", {}), "integrations", "notification.read");
  const keyless = loaded.data?.secretsKeyMissing;
  const targets = loaded.data && (loaded.data.targets ?? (keyless ? undefined : []));
  return (
    <Section
      title="Integrations"
      about="Notify Slack, Microsoft Teams or a webhook of kills, rollouts, change requests and other events."
      actions={
        <ActionButton
          verb="notification.create"
          class="btn primary"
          disabled={keyless}
          describedBy={keyless ? "missing-secrets-key" : undefined}
          onClick={() => keyless || editIntegration()}
        >
          Add integration
        </ActionButton>
      }
    >
      <SettingsState of={loaded} noun="integrations" />
      {keyless && <MissingKey />}
      <SettingsTable
        label="Integrations"
        rows={targets}
        rowKey={(target) => target.key}
        empty="No integrations yet."
        columns={[
          {
            title: "Name",
            cell: (target) => (
              <>
                <a href={addressOf(target.key)}>{target.key}</a>
                <Detail>{target.settings?.description}</Detail>
              </>
            ),
          },
          { title: "Type", cell: typeOf },
          { title: "Sends", cell: (target) => describeFilters(target.settings) },
          {
            title: "Status",
            cell: ({ status }) => (
              <Status
                state={status?.state}
                detail={[status?.error, status?.queued && `${status.queued} queued`, status?.dropped && `${status.dropped} dropped`]
                  .filter(Boolean)
                  .join("; ")}
              />
            ),
          },
        ]}
        actions={(target) => (
          <>
            <TestButton target={target} quiet />
            <ActionButton verb="notification.update" class="btn quiet" label={`Edit ${target.key}`} onClick={() => editIntegration(target)}>
              Edit
            </ActionButton>
          </>
        )}
      />
    </Section>
  );
}

export function Integrations() {
  const name = query.value.get("integration");
  return name ? <Integration name={name} /> : <IntegrationList />;
}
