// Triggers: tokens with which an alert kills flags, or pauses or aborts their rollouts.
import { screen } from "../shared/address";
import { api } from "../server/api";
import type { TokenJson } from "../api/hoist/v1/token_pb";
import { ActionButton } from "../parts/act";
import { When } from "../parts/basics";
import { formState, SelectField, TermsField } from "../parts/choices";
import { CodeBlock } from "../parts/copy";
import { openDialog } from "../parts/dialog";
import { usePolled } from "../server/polled";
import { currentEnv, flags } from "../server/store";
import { Detail, environmentKeys, SettingsState, Section, SettingsTable } from "./settings-section";
import { createToken, Expiry, ExpiryField, expiryOf, RevokeButton, Secret, tokenName, useTokens } from "./tokens";

const actions = new Map([
  ["kill", "Kill the flags"],
  ["pause", "Pause their rollouts"],
  ["abort", "Abort their rollouts"],
]);

function TriggerUsage({ secret }: { secret: string }) {
  const endpoint = new URL("../api/v1/trigger", location.href).href;
  return (
    <>
      <Secret text={`${endpoint}?token=${secret}`} label="the URL" />
      <p>
        Let your alerting system send a POST request to this URL. If it can set headers, send the token as below instead, because proxies
        may log URLs. This dry run tests the trigger and changes nothing:
      </p>
      <CodeBlock text={`curl -X POST '${endpoint}?dryRun=true' \\\n  -H 'Authorization: Bearer ${secret}'`} label="the dry run" />
    </>
  );
}

function createTrigger(env: string, flag?: string): void {
  const form = formState({ environment: env, action: "kill", keys: flag ? [flag] : [], days: "" });
  openDialog({
    title: "New trigger",
    text: "A trigger acts immediately: it needs no approval, and works during a freeze. It never turns anything back on.",
    wide: true,
    field: { label: "Name, such as checkout-errors", required: true },
    more: () => {
      const { environment, action, keys, days } = form.value;
      return (
        <>
          <div class="field-pair">
            <SelectField
              id="trigger-env"
              label="Environment"
              options={environmentKeys().map((key) => [key, key])}
              value={environment}
              change={(next) => form.set({ environment: next })}
            />
            <SelectField
              id="trigger-action"
              label="Action"
              options={actions}
              value={action}
              change={(next) => form.set({ action: next })}
            />
          </div>
          <TermsField
            id="trigger-flags"
            label="Flags"
            value={keys}
            suggestions={[...(flags.value.get(environment)?.keys() ?? [])]}
            change={(next) => form.set({ keys: next })}
          />
          <ExpiryField days={days} change={(text) => form.set({ days: text })} />
        </>
      );
    },
    action: "Create",
    shows: [],
    act: async (name) => {
      const { environment, action, keys, days } = form.value;
      if (keys.length === 0) {
        throw new Error("Flags: enter the key of at least one flag.");
      }
      await createToken(
        { kind: "trg", name, environments: [environment], action, flags: keys, expiresInMs: expiryOf(days) },
        `URL of trigger ${name}`,
        (secret) => <TriggerUsage secret={secret} />,
      );
    },
  });
}

/** LastFired shows the trigger's newest audit event. Dry runs, duplicate alerts and resolved alerts write none. */
function LastFired({ trigger }: { trigger: TokenJson }) {
  const filter = { target: `token/${trigger.id}`, verb: "trigger.fire", since: trigger.createdAt };
  const { known, error } = usePolled(
    async () => (await api.read("AuditService/List", { newest: true, limit: 1, filter })).rows ?? [],
    filter.target,
    { intervalMs: 15_000 },
  );
  const last = known?.at(-1);
  if (error) {
    return <span class="killed">Unknown: {error}</span>;
  }
  return last ? (
    <>
      <When at={last.at} />
      <Detail>{last.reason}</Detail>
    </>
  ) : (
    <span class="muted">{known ? "none recorded" : "…"}</span>
  );
}

function TriggerFlags({ trigger }: { trigger: TokenJson }) {
  const env = trigger.environments?.[0] ?? "";
  const existing = flags.value.get(env);
  return (
    <ul class="trigger-flags">
      {trigger.flags?.map((key) => (
        <li key={key}>
          {existing && !existing.has(key) ? <span class="killed">{key} (deleted)</span> : <a href={screen({ env, flag: key })}>{key}</a>}
        </li>
      ))}
    </ul>
  );
}

/** Triggers lists all triggers of the tenant or, with env and flag, those that act on one flag. */
export function Triggers({ env, flag }: { env?: string; flag?: string }) {
  const tokens = useTokens();
  const rows = tokens.data?.filter(
    (token) => token.kind === "trg" && (!flag || (token.environments?.[0] === env && token.flags?.includes(flag))),
  );
  return (
    <Section
      title="Triggers"
      about={`A trigger is a URL with which an alert kills ${flag ? "this" : "a"} flag, or pauses or aborts its rollouts.`}
      actions={
        <ActionButton verb="token.create" class={flag ? "btn" : "btn primary"} onClick={() => createTrigger(env ?? currentEnv(), flag)}>
          New trigger
        </ActionButton>
      }
    >
      <SettingsState of={tokens} noun="triggers" />
      <SettingsTable
        label="Triggers"
        rows={rows}
        rowKey={(trigger) => trigger.id}
        empty={
          flag
            ? `No triggers for this flag in ${env}.`
            : "No triggers yet. They work with Alertmanager, Datadog, Sentry, PagerDuty and any other webhook sender."
        }
        columns={[
          { title: "Name", cell: (trigger) => <b>{tokenName(trigger)}</b> },
          { title: "Environment", cell: (trigger) => trigger.environments?.[0] },
          { title: "Action", cell: (trigger) => actions.get(trigger.action ?? "") ?? trigger.action },
          { title: "Flags", cell: (trigger) => <TriggerFlags trigger={trigger} /> },
          { title: "Last fired", cell: (trigger) => <LastFired trigger={trigger} /> },
          { title: "Expires", cell: (trigger) => <Expiry token={trigger} /> },
        ]}
        actions={(trigger) => <RevokeButton token={trigger} />}
      />
    </Section>
  );
}
