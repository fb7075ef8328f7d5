// Writes of plan templates. Where the policy requires it, they open a change request.
import { writeWarnings, api, ApiError } from "../server/api";
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import type { PutTemplateRequestJson, TemplateJson } from "../api/hoist/v1/template_pb";
import { navigate, screen } from "../shared/address";
import { proposalFor } from "../reviews/change-draft";
import type { EditedRequest } from "../flags/draft";
import { openDialog, toast } from "../parts/dialog";
import type { Plan } from "./plan";
import { Shown } from "../shared/shown";
import { required } from "../shared/shown-objects";
import { checkKey } from "../shared/values";
import { reportWrite, templatesNeedApproval, write } from "../server/write";

/** reportTemplate reports a write and the warnings about its plan. It returns the ID of the change request, if one was opened. */
function reportTemplate({ receipt, warnings = [] }: { receipt?: ReceiptJson; warnings?: string[] }, done: string): string | undefined {
  reportWrite(receipt, done);
  writeWarnings.value = [...writeWarnings.value, ...warnings.map((message) => ({ message }))];
  return receipt?.changeId;
}

/** putTemplate fails if the template no longer has the revision. The revision "0" creates a template. */
export async function putTemplate(
  env: string,
  template: PutTemplateRequestJson,
  revision: string,
  request?: EditedRequest,
): Promise<string | undefined> {
  checkKey(template.key ?? "");
  const title = `${revision === "0" ? "Create" : "Edit"} template ${template.key}`;
  const response = await write(
    "TemplateService/Put",
    { ...template, environment: env, write: { expectedRevision: revision } },
    await proposalFor(request, title, true),
  );
  return reportTemplate(response, `Saved: template ${template.key}`);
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
    shows: [],
    act: async (key) => putTemplate(env, { key, plan: JSON.stringify(await plan()) }, "0"),
  });
}

export function deleteTemplate(env: string, template: TemplateJson): void {
  const { key } = template;
  const shown = new Shown(template, {
    name: `template ${key}`,
    read: async () => required((await api.read("TemplateService/Get", { environment: env, key })).template),
    essence: (t) => [t.revision, t.default],
    events: () => [{ environment: env, target: `template/${key}` }],
    revision: (t) => t.revision,
  });
  openDialog({
    title: `Delete template ${key}?`,
    get text() {
      return `Rollouts that were started from it keep their plan.${shown.value.default ? ` ${env} will have no default template.` : ""}`;
    },
    action: templatesNeedApproval(env) ? "Propose" : "Delete",
    danger: true,
    shows: [shown],
    act: async () => {
      const review = reportTemplate(
        await write(
          "TemplateService/Delete",
          { environment: env, key, write: { expectedRevision: shown.revision } },
          `Delete template ${key}`,
        ).catch((e: unknown) => {
          const isGuarding = e instanceof ApiError && e.problems.some((p) => p.code === "policy.guard");
          const remedy = "First choose another guard template, or turn the default guard off, in the environment's policy.";
          throw isGuarding ? new Error(`The guards of ${env} use this template. ${remedy}`) : e;
        }),
        `Deleted: template ${key}`,
      );
      navigate(screen(review ? { review } : { at: "templates" }));
    },
  });
}
