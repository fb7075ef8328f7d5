// Writes of plan templates. Where the policy requires it, they open a change request.
import { api } from "../api";
import type { ReceiptJson, WriteOptionsJson } from "../api/hoist/v1/common_pb";
import type { PutTemplateRequestJson, TemplateJson } from "../api/hoist/v1/template_pb";
import { navigate, screen } from "../address";
import { openDialog, toast } from "../parts/dialog";
import type { Plan } from "../plan";
import { environments } from "../store";
import { checkKey } from "../values";

export function templatesNeedApproval(env: string): boolean {
  const policy = environments.value.find((e) => e.key === env)?.policy;
  return Boolean(policy?.protected) || policy?.rollouts === "templates";
}

/** writeTemplate sends a write or opens a change request for it, and returns the ID of that request. */
async function writeTemplate(env: string, title: string, done: string, send: (options: WriteOptionsJson) => Promise<{ receipt?: ReceiptJson; warnings?: string[] }>): Promise<string | undefined> {
  const { receipt, warnings = [] } = await send(templatesNeedApproval(env) ? { changeTitle: title.slice(0, 120) } : {});
  const text = receipt?.changeId ? "Change request opened. The template does not change until it is approved and applied." : done;
  toast.value = { text: [text, ...warnings.map((w) => `Warning: ${w}`)].join("\n"), harm: warnings.length > 0 };
  return receipt?.changeId;
}

/** putTemplate fails if the template no longer has the revision. The revision "0" creates a template. */
export function putTemplate(env: string, template: PutTemplateRequestJson, revision: string): Promise<string | undefined> {
  checkKey(template.key ?? "");
  const title = `${revision === "0" ? "Create" : "Edit"} template ${template.key}`;
  return writeTemplate(env, title, `Saved: template ${template.key}`, (options) => api.write("TemplateService/Put", { ...template, environment: env, write: { expectedRevision: revision, ...options } }));
}

/** saveAsTemplate stores the plan of the start form, and stays on that form. */
export function saveAsTemplate(env: string, error: string, plan: () => Promise<Plan>): void {
  if (error) {
    toast.value = { text: error, harm: true };
    return;
  }
  openDialog({
    title: "Save as template",
    text: `Any flag in ${env} can then use these steps and metrics. Queries should select the flag with {{args.flag}}.`,
    field: { label: "Key", required: true },
    action: templatesNeedApproval(env) ? "Propose" : "Save",
    act: async (key) => putTemplate(env, { key, plan: JSON.stringify(await plan()) }, "0"),
  });
}

export function deleteTemplate(env: string, { key, revision, default: isDefault }: TemplateJson): void {
  openDialog({
    title: `Delete template ${key}?`,
    text: `Rollouts that were started from it keep their plan.${isDefault ? ` ${env} will have no default template.` : ""}`,
    action: templatesNeedApproval(env) ? "Propose" : "Delete",
    danger: true,
    act: async () => {
      const review = await writeTemplate(env, `Delete template ${key}`, `Deleted: template ${key}`, (options) => api.write("TemplateService/Delete", { environment: env, key, write: { expectedRevision: revision, ...options } }));
      navigate(screen(review ? { review } : { at: "templates" }));
    },
  });
}
