// The list of an environment's plan templates.
import { api } from "../server/api";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { screen } from "../shared/address";
import { counted } from "../shared/format";
import { ActionButton } from "../parts/act";
import { actorName, Icon, When } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Thumbnail } from "./ladder";
import { ScreenTabs } from "../parts/screen-tabs";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { isLive, planDuration } from "../shared/rollout-steps";
import { currentEnv, environment } from "../server/store";

/** useTemplates polls the templates of an environment, and the rollouts that may have used them. */
export const useTemplates = (env: string) =>
  usePolled(async (): Promise<{ templates: TemplateJson[]; rollouts: RolloutJson[] }> => {
    const [{ templates = [] }, { rollouts = [] }] = await Promise.all([
      api.read("TemplateService/List", { environment: env }),
      api.read("RolloutService/List", { environment: env }),
    ]);
    return { templates, rollouts };
  }, env);

/** guardsAllChanges reports whether the selected environment's policy guards every write with this template. */
export function guardsAllChanges(t: TemplateJson): boolean {
  const { guard, guardTemplate } = environment.value?.policy ?? {};
  return Boolean(guard) && guard !== "off" && (guardTemplate ? guardTemplate === t.key : Boolean(t.default));
}

function describeUse(t: TemplateJson, rollouts: RolloutJson[]): string {
  const own = rollouts.filter((r) => r.template === t.key);
  const live = own.filter(isLive).length;
  return (
    [own.length > 0 && `${counted(own.length, "rollout")}${live ? ` (${live} running)` : ""}`, guardsAllChanges(t) && "guards all changes"]
      .filter(Boolean)
      .join(", ") || "No recent rollout"
  );
}

export function Templates() {
  const env = currentEnv();
  const { known, error } = useTemplates(env);
  const renderList = () => {
    if (!known) {
      return !error && <Skeleton what="the templates" />;
    }
    if (known.templates.length === 0) {
      return (
        <div class="empty">
          <h2>No templates in {env}</h2>
          <p class="muted">With a default template, starting a rollout takes one click.</p>
        </div>
      );
    }
    return (
      <table class="table wraps rollout-table">
        <thead>
          <tr>
            <th scope="col">Template</th>
            <th scope="col">Steps</th>
            <th scope="col">Metrics</th>
            <th scope="col">Used by</th>
            <th scope="col" class="who">
              Changed
            </th>
          </tr>
        </thead>
        <tbody>
          {known.templates.map((t) => (
            <tr key={t.key}>
              <th scope="row">
                <a href={screen({ template: t.key })}>{t.key}</a> {t.default && <span class="badge live">default</span>}
                <p class="muted">{t.description}</p>
              </th>
              <td>
                <span class="progress">
                  <Thumbnail steps={t.expandedSteps ?? []} />
                  {planDuration(t.expandedSteps ?? [])}
                </span>
              </td>
              <td>{t.metrics?.join(", ") ?? "No metrics"}</td>
              <td>{describeUse(t, known.rollouts)}</td>
              <td class="who">
                <When at={t.updatedAt} /> <span class="muted">{actorName(t.updatedBy)}</span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    );
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>Templates</h1>
          <p>A template is a rollout plan that any flag in {env} can use: its steps and its metrics.</p>
        </div>
        <ActionButton verb="template.put" env={env} href={screen({ template: "" })}>
          <Icon name="plus" />
          New template
        </ActionButton>
      </div>
      <ScreenTabs />
      <ErrorMessage text={error && `Could not ${known ? "refresh" : "load"} the templates: ${error}`} />
      {renderList()}
    </>
  );
}
