// The dialog that requires approval for rollouts and lets editors kill, in one step.
import { signal } from "@preact/signals";
import type { EnvironmentPolicyJson } from "../api/hoist/v1/environment_pb";
import { openDialog, toast } from "../parts/dialog";
import { policyGaps } from "../protection";
import { environments, poll } from "../store";
import { write } from "../write";

interface Setting {
  label: string;
  hint: string;
  policy: EnvironmentPolicyJson;
  /** The environments that lack the setting. */
  envs: string[];
}

function missingSettings(): Setting[] {
  const where = (lacks: (policy: EnvironmentPolicyJson) => boolean) =>
    environments.value.filter((e) => lacks(e.policy ?? {})).map((e) => e.key ?? "");
  const settings: Setting[] = [
    {
      label: "Rollouts and experiments need approval",
      hint: "A second member approves each start, and each retry. Pause and abort stay immediate.",
      policy: { rollouts: "approval" },
      envs: where((policy) => policyGaps(policy).some((gap) => gap.field === "rollouts")),
    },
    {
      label: "Editors may kill",
      hint: "Editors can stop the flags in their scope at once. Unkill still needs an operator.",
      policy: { editorsMayKill: true },
      envs: where((policy) => !policy.editorsMayKill),
    },
  ];
  return settings.filter(({ envs }) => envs.length > 0);
}

export function completeProtection(): void {
  const settings = missingSettings();
  const chosen = signal(settings);
  openDialog({
    title: "Complete the protection?",
    text: "You can change these policies later under Settings.",
    more: () =>
      settings.map((setting) => (
        <label class="plan-check" key={setting.label}>
          <input
            type="checkbox"
            checked={chosen.value.includes(setting)}
            onChange={(e) => (chosen.value = settings.filter((s) => (s === setting ? e.currentTarget.checked : chosen.value.includes(s))))}
          />
          <span>
            <b>{setting.label}</b> in {setting.envs.join(", ")}
            <br />
            <span class="small muted">{setting.hint}</span>
          </span>
        </label>
      )),
    action: "Save",
    act: async () => {
      if (chosen.value.length === 0) {
        throw new Error("Choose at least one setting.");
      }
      for (const { policy, envs } of chosen.value) {
        for (const environment of envs) {
          await write("EnvironmentService/SetPolicy", { environment, policy, fields: Object.keys(policy) });
        }
      }
      await poll();
      toast.value = { text: "Policies saved." };
    },
  });
}
