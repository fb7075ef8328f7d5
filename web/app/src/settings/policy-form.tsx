// The dialog that edits the policy of an environment.
import { api } from "../server/api";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import { fieldSaver } from "../shared/field-save";
import { CheckField, CheckList, formState, SelectField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { type Policy, type PolicyForm, policyForm, policyLabels, policyOf, policyValue, rolloutModes } from "./policy";
import { policyGaps } from "./protection";
import { shownEnvironment } from "../shared/shown-objects";
import { poll } from "../server/store";
import { write } from "../server/write";
import { environmentKeys, settingsChanged } from "./settings-section";
import { ScopeField } from "./tokens";

/** readEnvironments returns the environments as the leader has them, which the cache may not yet. */
export const readEnvironments = async (): Promise<EnvironmentJson[]> =>
  (await api.read("EnvironmentService/List", { read: { consistency: "CONSISTENCY_LINEARIZABLE" } })).environments ?? [];

export async function readEnvironment(key: string): Promise<EnvironmentJson> {
  const found = (await readEnvironments()).find((e) => e.key === key);
  if (!found) {
    throw new Error(`Environment ${key} not found. It may have been deleted.`);
  }
  return found;
}

function ApproverGroups({ groups, change }: { groups: PolicyForm["groups"]; change: (groups: PolicyForm["groups"]) => void }) {
  const edit = (index: number, changes: object) => change(groups.map((group, i) => (i === index ? { ...group, ...changes } : group)));
  return (
    <fieldset class="field">
      <legend class="label">{policyLabels.approvers}</legend>
      {groups.map(({ name, scope }, i) => (
        <div class="approver-group" key={i}>
          <TextField id={`group-${i}`} label={`Group ${i + 1}`} required value={name} change={(text) => edit(i, { name: text })} />
          <ScopeField id={`group-scope-${i}`} label={`Scope of group ${i + 1}`} scope={scope} change={(next) => edit(i, { scope: next })} />
          <button
            type="button"
            class="btn quiet"
            aria-label={`Remove group ${i + 1}`}
            onClick={() => change(groups.filter((_, other) => other !== i))}
          >
            Remove
          </button>
        </div>
      ))}
      <div class="btns under-field">
        <button type="button" class="btn" onClick={() => change([...groups, { name: "", scope: [] }])}>
          Add group
        </button>
        <span class="small muted">
          {groups.length > 0
            ? "A scope, such as owner:payments, limits what a group may approve."
            : "Without groups, any approver may approve."}
        </span>
      </div>
    </fieldset>
  );
}

function PolicyFields({ env, value, set }: { env: string; value: PolicyForm; set: (changes: Partial<PolicyForm>) => void }) {
  const protect = (on: boolean) => set({ protected: on, rollouts: on && value.rollouts === "direct" ? "approval" : value.rollouts });
  // Keeps a value of a later release.
  const modes = new Map([...rolloutModes, [value.rollouts, policyValue("rollouts", { rollouts: value.rollouts })]]);
  return (
    <>
      <CheckField
        id="policy-protected"
        label={policyLabels.protected}
        hint="Flags and segments change only through change requests and promotions."
        value={value.protected}
        change={protect}
      />
      <div class="field-pair">
        <TextField
          id="policy-approvals"
          label={policyLabels.requiredApprovals}
          required
          focus
          hint="For each change request and promotion. The author does not count."
          value={value.approvals}
          change={(approvals) => set({ approvals })}
        />
        <SelectField
          id="policy-rollouts"
          label={policyLabels.rollouts}
          options={modes}
          value={value.rollouts}
          change={(rollouts) => set({ rollouts })}
        />
      </div>
      {policyGaps({
        protected: value.protected,
        requiredApprovals: Number(value.approvals),
        editorsMayKill: true,
      }).map(({ text }) => (
        <p class="note" key={text}>
          {text}
        </p>
      ))}
      <CheckField
        id="policy-kills"
        label={policyLabels.editorsMayKill}
        hint="Editors and approvers can kill the flags in their scope. Unkill still needs an operator."
        value={value.editorsMayKill}
        change={(editorsMayKill) => set({ editorsMayKill })}
      />
      <ApproverGroups groups={value.groups} change={(groups) => set({ groups })} />
      <CheckField
        id="policy-teams"
        label={policyLabels.teamApproval}
        hint="Editing a segment or prerequisite needs the approval of other teams whose flags use it."
        value={value.teamApproval}
        change={(teamApproval) => set({ teamApproval })}
      />
      <CheckList
        id="policy-sources"
        label={policyLabels.allowFrom}
        options={environmentKeys().filter((key) => key !== env)}
        value={value.allowFrom}
        change={(allowFrom) => set({ allowFrom })}
      />
      <fieldset class="stack field-group">
        <legend>Safeguards</legend>
        <div class="field-pair">
          <TextField
            id="policy-guard"
            label={policyLabels.guard}
            placeholder="Off"
            hint="A duration such as 15m. A write is reverted if a metric fails within it."
            value={value.guard}
            change={(guard) => set({ guard })}
          />
          <TextField
            id="policy-template"
            label={policyLabels.guardTemplate}
            placeholder="The default template"
            hint="Its metrics are used by guards that name no template."
            value={value.guardTemplate}
            change={(guardTemplate) => set({ guardTemplate })}
          />
          <TextField
            id="policy-step"
            label={`${policyLabels.maxStep}, in percent`}
            required
            hint="The largest increase of a variant's percentage in one change."
            value={value.maxStep}
            change={(maxStep) => set({ maxStep })}
          />
        </div>
        <CheckField
          id="policy-owner"
          label={policyLabels.temporaryOwner}
          value={value.temporaryOwner}
          change={(temporaryOwner) => set({ temporaryOwner })}
        />
      </fieldset>
    </>
  );
}

export function editPolicy({ key = "", policy: opened = {} }: EnvironmentJson): void {
  const form = formState(policyForm(opened));
  const save = fieldSaver<Policy, Policy>({
    opened,
    describe: (field, current) => `${policyLabels[field]} to “${policyValue(field, current)}”`,
    read: async () => {
      const { policy = {} } = await readEnvironment(key);
      return { value: policy, version: policy };
    },
    write: (policy, edited, expected) => {
      // The default of rollouts follows the protection, and must not replace the value that the form shows.
      const fields = edited.includes("protected") ? [...new Set([...edited, "rollouts"])] : edited;
      return write("EnvironmentService/SetPolicy", { environment: key, policy, fields, expected });
    },
  });
  openDialog({
    title: `Policy of ${key}`,
    text: "The policy also applies to open requests. Kill and Abort never need approval.",
    wide: true,
    more: () => <PolicyFields env={key} value={form.value} set={form.set} />,
    action: "Save",
    shows: [],
    act: async () => {
      await save(policyOf(form.value, opened));
      await poll();
      settingsChanged(`Saved: ${key}`);
    },
  });
}

export function resetPolicy(environment: EnvironmentJson): void {
  const { key = "" } = environment;
  const shown = shownEnvironment(environment, (e) => e.policy);
  openDialog({
    title: `Reset the policy of ${key}?`,
    text: "By default, an environment requires one approval, or none if it is the first and is not protected. It accepts promotions from the preceding one. Only production is protected, so its rollouts need approval. All other settings are removed.",
    action: "Reset",
    danger: true,
    shows: [shown],
    act: async () => {
      await write("EnvironmentService/SetPolicy", { environment: key, defaults: true, expected: shown.value.policy });
      await poll();
      settingsChanged(`Reset the policy of ${key}.`);
    },
  });
}
