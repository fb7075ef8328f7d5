// The dialog that lets editors kill in all environments, in one step.
import { openDialog, toast } from "../parts/dialog";
import { environments, poll } from "../server/store";
import { write } from "../server/write";

export function letEditorsKill(): void {
  const envs = environments.value.filter((e) => !e.policy?.editorsMayKill).map((e) => e.key ?? "");
  openDialog({
    title: `Let editors kill in ${envs.join(", ")}?`,
    text: "Editors can then stop the flags in their scope at once. Unkill still needs an operator. You can change this under Settings.",
    action: "Save",
    shows: [],
    act: async () => {
      for (const environment of envs) {
        await write("EnvironmentService/SetPolicy", { environment, policy: { editorsMayKill: true }, fields: ["editorsMayKill"] });
      }
      await poll();
      toast.value = { text: "Policies saved." };
    },
  });
}
