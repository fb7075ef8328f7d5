// The Environments section of Settings: the list, and one environment with its policy, freezes and error budget.
import { query, screen } from "../shared/address";
import { api } from "../server/api";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import type { FreezeJson, GetBudgetResponseJson } from "../api/hoist/v1/rollout_pb";
import { counted } from "../shared/format";
import { freezeChanges } from "../shared/freezes";
import { ActionButton } from "../parts/act";
import { actorName, Icon, When } from "../parts/basics";
import { type Policy, policyLabels, policyValue } from "./policy";
import { currentEnv, environments } from "../server/store";
import { policyGaps } from "./protection";
import { rolloutsNeedApproval } from "../server/write";
import { Budget, BudgetBadge } from "./budget";
import { letEditorsKill } from "./editors-may-kill";
import { cloneEnvironment, createEnvironment, deleteEnvironment, orderEnvironments } from "./environment-dialogs";
import { freeze, freezeSubject, manualFreezes, unfreeze } from "./freeze";
import { editPolicy, resetPolicy } from "./policy-form";
import { Detail, environmentKeys, SettingsState, Section, SettingsTable, useSettings } from "./settings-section";

const readStatus = (environment: string) => api.read("RolloutService/GetBudget", { environment });

function PolicySummary({ policy = {} }: { policy: Policy | undefined }) {
  const { requiredApprovals, approvers } = policy;
  const fromApprovers = approvers?.length ? ` from ${approvers.join(", ")}` : "";
  const approvals =
    requiredApprovals && `${counted(requiredApprovals, "approval")}${fromApprovers}${policy.protected ? "" : " for promotions"}.`;
  return (
    <>
      {policy.protected ? <b>Protected. </b> : "Edits apply immediately. "}
      {[approvals, rolloutsNeedApproval(policy) && "Rollouts and experiments need approval.", policy.editorsMayKill && "Editors may kill."]
        .filter(Boolean)
        .join(" ")}
      <Detail>
        {policyGaps(policy)
          .map((gap) => gap.text)
          .join(" ")}
      </Detail>
    </>
  );
}

function EnvironmentStatus({ env, status }: { env: string; status: GetBudgetResponseJson | undefined }) {
  if (!status) {
    return <span class="muted">unknown</span>;
  }
  const { budget, freezes = [] } = status;
  const whole = freezes.find((f) => !f.flag);
  return (
    <div class="badges">
      {freezes.length === 0 ? (
        <span class="muted">Not frozen</span>
      ) : (
        <a class="badge wait" href={screen({ at: "settings", environment: env })} title={whole?.reason}>
          <Icon name="pause" />
          {whole ? "Frozen" : `${counted(freezes.length, "flag")} frozen`}
        </a>
      )}
      {budget && <BudgetBadge budget={budget} />}
    </div>
  );
}

function RowActions({ environment, freezes = [] }: { environment: EnvironmentJson; freezes: FreezeJson[] | undefined }) {
  const key = environment.key ?? "";
  const frozen = manualFreezes(freezes).length > 0;
  const action = frozen ? "Unfreeze" : "Freeze";
  return (
    <>
      <ActionButton
        verb="environment.policy"
        env={key}
        class="btn quiet"
        label={`Edit the policy of ${key}`}
        onClick={() => editPolicy(environment)}
      >
        Edit
      </ActionButton>
      <ActionButton
        verb={frozen ? "environment.unfreeze" : "environment.freeze"}
        env={key}
        class="btn quiet"
        label={`${action} ${key}`}
        onClick={() => (frozen ? unfreeze(key, freezes) : freeze(key))}
      >
        {action}
      </ActionButton>
    </>
  );
}

function EnvironmentList() {
  const keys = environmentKeys();
  const statuses = useSettings(
    async () => new Map(await Promise.all(keys.map(async (key) => [key, await readStatus(key)] as const))),
    `${keys.join()} ${freezeChanges.value}`,
  );
  const statusOf = ({ key = "" }: EnvironmentJson) => statuses.data?.get(key);
  const actions = (
    <>
      {environments.value.some((e) => policyGaps(e.policy).some((gap) => gap.field === "editorsMayKill")) && (
        <ActionButton verb="environment.policy" env={currentEnv()} onClick={letEditorsKill}>
          Let editors kill
        </ActionButton>
      )}
      {keys.length > 1 && (
        <ActionButton verb="environment.order" onClick={orderEnvironments}>
          Reorder
        </ActionButton>
      )}
      <ActionButton verb="environment.create" class="btn primary" onClick={createEnvironment}>
        New environment
      </ActionButton>
    </>
  );
  return (
    <Section
      title="Environments"
      about="Listed in promotion order. Open an environment to set its error budget, or to clone or delete it."
      actions={actions}
    >
      {statuses.error && <SettingsState of={statuses} noun="freezes and error budgets" />}
      <SettingsTable
        label="Environments"
        rows={environments.value}
        rowKey={(e) => e.key}
        empty="No environments yet."
        columns={[
          {
            title: "Environment",
            cell: (e) => (
              <>
                <a href={screen({ at: "settings", environment: e.key })}>{e.key}</a>
                <Detail>{[e.name !== e.key && e.name, counted(e.flags ?? 0, "flag")].filter(Boolean).join(", ")}</Detail>
              </>
            ),
          },
          { title: "Policy", cell: (e) => <PolicySummary policy={e.policy} /> },
          { title: policyLabels.allowFrom, cell: (e) => e.policy?.allowFrom?.join(", ") || <span class="muted">none</span> },
          {
            title: "Status",
            cell: (e) => (statuses.data || statuses.error) && <EnvironmentStatus env={e.key ?? ""} status={statusOf(e)} />,
          },
        ]}
        actions={(e) => <RowActions environment={e} freezes={statusOf(e)?.freezes} />}
      />
    </Section>
  );
}

function Freezes({ env, freezes }: { env: string; freezes: FreezeJson[] }) {
  const action = (
    <ActionButton verb="environment.freeze" env={env} onClick={() => freeze(env)}>
      <Icon name="pause" />
      Freeze
    </ActionButton>
  );
  return (
    <Section
      title="Freezes"
      about={
        freezes.length === 0 && "None. During a freeze, rollouts and planned releases wait; planned ends, kills and aborts still work."
      }
      actions={action}
    >
      <SettingsTable
        label="Freezes"
        rows={freezes.length > 0 ? freezes : undefined}
        rowKey={(f) => `${f.of} ${f.flag} ${f.kind}`}
        empty=""
        columns={[
          { title: "Covers", cell: (f) => freezeSubject(env, f) },
          {
            title: "Reason",
            cell: (f) =>
              f.kind === "budget" ? "The error budget is exhausted" : `${f.kind === "window" ? "Planned: " : ""}${f.reason ?? ""}`,
          },
          { title: "By", cell: (f) => actorName(f.by) },
          { title: "Since", cell: (f) => <When at={f.since} /> },
          { title: "Until", cell: (f) => (f.until ? <When at={f.until} /> : f.kind === "budget" ? "the budget recovers" : "unfrozen") },
        ]}
        actions={(f) =>
          f.kind !== "budget" && (
            <ActionButton
              verb="environment.unfreeze"
              env={env}
              class="btn quiet"
              label={`Unfreeze ${freezeSubject(env, f)}`}
              onClick={() => unfreeze(env, freezes, f)}
            >
              Unfreeze
            </ActionButton>
          )
        }
      />
    </Section>
  );
}

function Environment({ environment }: { environment: EnvironmentJson }) {
  const { key = "", name, flags = 0, segments = 0, policy = {} } = environment;
  const status = useSettings(() => readStatus(key), `${key} ${freezeChanges.value}`);
  const environmentActions = (
    <>
      <ActionButton verb="environment.create" onClick={() => cloneEnvironment(key)}>
        Clone
      </ActionButton>
      <ActionButton verb="environment.delete" class="btn danger" onClick={() => void deleteEnvironment(environment)}>
        Delete
      </ActionButton>
    </>
  );
  const policyActions = (
    <>
      <ActionButton verb="environment.policy" env={key} class="btn quiet" onClick={() => resetPolicy(environment)}>
        Reset to defaults
      </ActionButton>
      <ActionButton verb="environment.policy" env={key} onClick={() => editPolicy(environment)}>
        Edit policy
      </ActionButton>
    </>
  );
  return (
    <div class="stack environment-settings">
      <Section
        title={key}
        about={[name !== key && name, counted(flags, "flag"), counted(segments, "segment")].filter(Boolean).join(", ")}
        actions={environmentActions}
      />
      <Section
        title="Policy"
        about={policyGaps(policy)
          .map((gap) => gap.text)
          .join(" ")}
        actions={policyActions}
      >
        <dl class="pairs settings-pairs">
          {(Object.keys(policyLabels) as (keyof Policy)[]).flatMap((field) => [
            <dt key={field}>{policyLabels[field]}</dt>,
            <dd key={`${field} value`}>{policyValue(field, policy)}</dd>,
          ])}
        </dl>
      </Section>
      <SettingsState of={status} noun="freezes and error budget" />
      {status.data && <Freezes env={key} freezes={status.data.freezes ?? []} />}
      {status.data && <Budget env={key} budget={status.data.budget} />}
    </div>
  );
}

export function Environments() {
  const key = query.value.get("environment");
  if (!key) {
    return <EnvironmentList />;
  }
  const environment = environments.value.find((e) => e.key === key);
  return environment ? (
    <Environment environment={environment} />
  ) : (
    <p class="empty muted">Environment {key} not found. It may have been deleted, or your token does not cover it.</p>
  );
}
