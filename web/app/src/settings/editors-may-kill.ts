// The dialog that lets editors kill in all environments, in one step.
import { signal } from "@preact/signals";
import { errorText, openDialog, toast } from "../parts/dialog";
import { type Outcomes, writeInEach } from "../parts/outcomes";
import { environments, poll } from "../server/store";
import { write } from "../server/write";

export function letEditorsKill(): void {
  const envs = environments.value.filter((e) => !e.policy?.editorsMayKill).map((e) => e.key ?? "");
  const outcomes = signal<Outcomes>(new Map());
  openDialog({
    title: `Let editors kill in ${envs.join(", ")}?`,
    text: "Editors can then stop the flags in their scope at once. Unkill still needs an operator. You can change this under Settings.",
    action: "Save",
    shows: [],
    act: async () => {
      const policy = { editorsMayKill: true };
      const save = async (environment: string) =>
        (await write("EnvironmentService/SetPolicy", { environment, policy, fields: Object.keys(policy) })).receipt;
      await writeInEach(envs, outcomes, save).catch((e: unknown) => {
        throw new Error([errorText(e), ...new Set([...outcomes.value.values()].map((o) => o.error))].join(" "));
      });
      await poll();
      toast.value = { text: "Policies saved." };
    },
  });
}
