// The screen of one plan template: its steps, its metrics and where it is used.
import { useMemo } from "preact/hooks";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { query, screen } from "../shared/address";
import { duration } from "../shared/format";
import { ActionButton } from "../parts/act";
import { actorName, Fact, When } from "../parts/basics";
import { CodeBlock } from "../parts/copy";
import { ErrorMessage } from "../parts/fields";
import { Ladder } from "./ladder";
import { usePaged } from "../parts/paged";
import { Skeleton } from "../parts/skeleton";
import { planFormOf } from "./plan";
import { planDuration } from "../shared/rollout-steps";
import { rolloutStatus } from "./rollout-text";
import { currentEnv, environment } from "../server/store";
import { MetricTable } from "./start-metrics";
import { deleteTemplate } from "./template-actions";
import { TemplateEditor } from "./template-editor";
import { guardsAllChanges, useTemplates } from "./templates";

function Uses({ env, template: t, rollouts }: { env: string; template: TemplateJson; rollouts: RolloutJson[] }) {
  const own = rollouts.filter((r) => r.template === t.key);
  const { shown, showMore } = usePaged(own, 20);
  return (
    <aside class="stack" aria-labelledby="uses">
      <h2 id="uses">Used by</h2>
      <ul class="facts">
        {t.default && <Fact icon="check">Rollouts and guards in {env} that name no template.</Fact>}
        {guardsAllChanges(t) && (
          <Fact icon="lock">
            The policy of {env}, which guards every change for {duration(environment.value?.policy?.guard ?? "")}.
          </Fact>
        )}
        {shown.map((r) => (
          <Fact key={r.id} icon="rollout">
            <a href={screen({ rollout: r.id })}>{r.flag}</a>: {rolloutStatus(r)}, started <When at={r.createdAt} />
          </Fact>
        ))}
      </ul>
      {showMore}
      <p class="small muted">
        {own.length === 0 ? "No recent rollout was started from this template." : "A rollout keeps the plan that it started with."}
      </p>
    </aside>
  );
}

function View({ env, template: t, rollouts }: { env: string; template: TemplateJson; rollouts: RolloutJson[] }) {
  const form = useMemo(() => planFormOf(t), [t.key, t.revision]);
  const inSteps = t.metrics?.filter((name) => !form.metrics.some((m) => m.name === name)) ?? [];
  return (
    <>
      <div class="title">
        <div>
          <h1>
            Template {t.key} {t.default && <span class="badge live">default</span>}
          </h1>
          {t.description && <p>{t.description}</p>}
          <p>
            Changed by {actorName(t.updatedBy)} at <When at={t.updatedAt} />
          </p>
        </div>
        <div class="btns">
          <ActionButton verb="template.put" env={env} href={screen({ template: t.key, edit: "" })}>
            Edit
          </ActionButton>
          <ActionButton verb="template.delete" env={env} class="btn danger" onClick={() => deleteTemplate(env, t)}>
            Delete
          </ActionButton>
        </div>
      </div>
      <div class="split">
        <div class="stack wide">
          <section aria-labelledby="steps">
            <div class="head">
              <h2 id="steps">Steps</h2>
              <span class="muted small">{planDuration(t.expandedSteps ?? [])}</span>
            </div>
            <Ladder steps={t.expandedSteps ?? []} />
          </section>
          <section class="stack" aria-labelledby="metrics">
            <div class="head">
              <h2 id="metrics">Metrics</h2>
              <span class="muted small">
                {t.metrics
                  ? `If a metric fails more often than tolerated, the rollout ${form.onFailure === "pause" ? "pauses" : "rolls back"}.`
                  : "None. Nothing rolls back automatically."}
              </span>
            </div>
            <MetricTable forms={form.metrics} />
            {inSteps.length > 0 && <p class="small">Measured in analysis steps: {inSteps.join(", ")}.</p>}
          </section>
          <details>
            <summary>The whole plan, with its queries</summary>
            <CodeBlock label="the plan" text={JSON.stringify(t.plan, null, 2)} />
          </details>
        </div>
        <Uses env={env} template={t} rollouts={rollouts} />
      </div>
    </>
  );
}

function StoredTemplate({ env, templateKey }: { env: string; templateKey: string }) {
  const { known, error } = useTemplates(env);
  const template = known?.templates.find((t) => t.key === templateKey);
  return (
    <>
      <ErrorMessage text={error && `Could not ${known ? "refresh" : "load"} the template: ${error}`} />
      {!known && !error && <Skeleton what="the template" />}
      {known && template && <View env={env} template={template} rollouts={known.rollouts} />}
      {known && !template && (
        <div class="empty">
          <h1>
            Template {templateKey} not found in {env}
          </h1>
          <a class="btn" href={screen({ at: "templates" })}>
            All templates
          </a>
        </div>
      )}
    </>
  );
}

export function Template() {
  const [env, key, request] = [currentEnv(), query.value.get("template") ?? "", query.value.get("request")];
  return !key || query.value.has("edit") ? (
    <TemplateEditor key={`${env}/${key}/${request}`} env={env} templateKey={key} request={request} />
  ) : (
    <StoredTemplate env={env} templateKey={key} />
  );
}
