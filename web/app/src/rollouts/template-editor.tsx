// The form that creates or edits a plan template.
import { useState } from "preact/hooks";
import { api, ApiError } from "../server/api";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { navigate, screen } from "../shared/address";
import { requestOf } from "../reviews/change-draft";
import { proposedTemplate } from "../reviews/change-forms";
import { type EditedRequest, withTitle } from "../flags/draft";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { errorText } from "../parts/dialog";
import { DiscardButton } from "../parts/discard";
import { ErrorMessage, TextField } from "../parts/fields";
import { RestoredNotice, useFormDraft } from "../parts/form-draft";
import { LoadState } from "../parts/load-state";
import { isWritePending } from "../server/pending-writes";
import { expandSteps, newPlanForm, planError, planFormOf, planOf, presets } from "./plan";
import { showProposal, templatesNeedApproval } from "../server/write";
import { EditedRequestFields } from "../reviews/edited-request";
import { type Catalog, createOutcomeMetrics, loadCatalog } from "./start-data";
import { EditMetrics } from "./start-metrics";
import { PlanCard, PlanOptions, Timeline } from "./start-steps";
import { putTemplate } from "./template-actions";

interface Loaded {
  catalog: Catalog;
  stored?: TemplateJson;
  /** The template of a change request. The form starts from it instead of the stored one. */
  proposed?: TemplateJson;
  request?: EditedRequest;
}

function Form({ catalog, stored, proposed, request }: Loaded) {
  const { env, templates } = catalog;
  const initial = proposed ?? stored;
  const draft = useFormDraft(["template", env, initial?.key ?? "", request?.id ?? "", request?.diffHash ?? ""], () => ({
    key: initial?.key ?? "",
    description: initial?.description ?? "",
    isDefault: initial ? Boolean(initial.default) : templates.length === 0,
    form: initial ? planFormOf(initial) : newPlanForm(catalog.known.filter((k) => k.metric.requests).map((k) => k.metric)),
    title: undefined as string | undefined,
    text: undefined as string | undefined,
    // A restored draft must not overwrite a version that was saved in the meantime.
    revision: stored?.revision ?? "0",
  }));
  const [key, setKey] = draft.field("key");
  const [description, setDescription] = draft.field("description");
  const [title, setTitle] = draft.field("title");
  const [isDefault, setDefault] = draft.field("isDefault");
  const [form, setForm] = draft.field("form");
  /** The plan as text, once the user has switched to it. */
  const [text, setText] = draft.field("text");
  const [attempted, setAttempted] = useState(false);
  const [error, setError] = useState("");
  const [conflict, setConflict] = useState(false);
  const [busy, setBusy] = useState(false);
  const replaced = templates.find((t) => t.default && t.key !== key);
  /** run does the action unless the plan is incomplete, and shows its error. */
  const run = async (action: (plan: string) => Promise<void> | void) => {
    const invalid = text === undefined ? planError(form) : "";
    setAttempted(true);
    setError(invalid);
    if (busy || invalid) {
      return;
    }
    setBusy(true);
    try {
      await action(text ?? JSON.stringify(planOf(await createOutcomeMetrics(env, form)), null, 2));
    } catch (e) {
      const conflicts = e instanceof ApiError && e.code === "CONFLICT";
      setConflict(conflicts && stored !== undefined);
      setError(
        !conflicts
          ? errorText(e)
          : stored
            ? "Another user changed or deleted this template after you opened it. Your edits are not saved."
            : `A template with the key ${key.trim()} already exists.`,
      );
    }
    setBusy(false);
  };
  const save = (e: Event) => {
    e.preventDefault();
    void run(async (plan) => {
      const review = await putTemplate(
        env,
        { key: key.trim(), description: description.trim(), default: isDefault, plan },
        draft.values.revision,
        withTitle(request, title),
      );
      draft.discard();
      if (!showProposal({ changeId: review }, Boolean(request))) {
        navigate(screen({ template: key.trim() }));
      }
    });
  };
  const cancel = () => {
    draft.discard();
    navigate(screen(stored ? { template: key } : { at: "templates" }));
  };
  return (
    <div class="split">
      {text === undefined ? (
        <div class="stack wide">
          <section class="stack" aria-labelledby="steps">
            <h2 id="steps">Steps</h2>
            {!stored && (
              <fieldset class="choices">
                <legend class="hide">Preset</legend>
                {presets.map((p) => (
                  <PlanCard
                    key={p.name}
                    {...p}
                    steps={expandSteps(p.steps)}
                    checked={form.steps === p.steps}
                    choose={() => setForm({ ...form, steps: p.steps })}
                  />
                ))}
              </fieldset>
            )}
            <Timeline env={env} form={form} change={setForm} />
          </section>
          <section class="stack" aria-labelledby="metrics">
            <div class="head">
              <h2 id="metrics">Metrics</h2>
              <span class="muted small">Metrics that measure all users together can also guard a single change.</span>
            </div>
            <EditMetrics
              forms={form.metrics}
              change={(metrics) => setForm({ ...form, metrics })}
              catalog={catalog}
              showMissing={attempted}
            />
          </section>
          <section class="stack" aria-labelledby="options">
            <h2 id="options">Options</h2>
            <PlanOptions form={form} change={setForm} />
            <div class="btns">
              <button class="btn" type="button" onClick={() => void run(setText)}>
                Edit as YAML or JSON
              </button>
              <span class="muted small">For gates, analysis steps, blue-green stages, arguments and notifications.</span>
            </div>
          </section>
        </div>
      ) : (
        <div class="plan-text">
          <TextField
            id="plan-text"
            label="Plan, in YAML or JSON"
            rows={28}
            spellcheck={false}
            hint="Leave out name, flag, controls and the target's variant: each rollout sets them."
            value={text}
            change={setText}
          />
        </div>
      )}
      <aside class="stack sticky" aria-label="Save">
        <RestoredNotice of={draft} />
        <form class="panel stack" onSubmit={save}>
          {!stored && <TextField id="template-key" label="Key" required value={key} change={setKey} />}
          <TextField id="template-description" label="Description" value={description} change={setDescription} />
          <label class="plan-check">
            <input type="checkbox" checked={isDefault} onChange={(e) => setDefault(e.currentTarget.checked)} />
            <span>
              Default template of {env}
              {replaced && `, in place of ${replaced.key}`}
            </span>
          </label>
          {templatesNeedApproval(env) && <p class="small muted">Templates in {env} change only through a change request.</p>}
          <EditedRequestFields request={withTitle(request, title)} rename={setTitle} generatesTitle />
          <ErrorMessage text={error} reveal />
          {conflict && (
            <a class="small" href={`./${screen({ template: key })}`} target="_blank" rel="noreferrer">
              Open the current version in a new tab
            </a>
          )}
          <div class="act">
            <ActionButton verb="template.put" env={env} class="btn primary" type="submit" busy={busy}>
              {request || templatesNeedApproval(env) ? "Propose" : "Save"}
            </ActionButton>
            <DiscardButton class="btn quiet" pending={busy || isWritePending()} discard={cancel}>
              Cancel
            </DiscardButton>
          </div>
        </form>
      </aside>
    </div>
  );
}

async function load(env: string, key: string, request: string | null): Promise<Loaded> {
  const [catalog, { change }] = await Promise.all([
    loadCatalog(env),
    request ? api.read("ChangeService/Get", { id: request }) : { change: undefined },
  ]);
  if (!change) {
    return { catalog, stored: key ? (await api.read("TemplateService/Get", { environment: env, key })).template : undefined };
  }
  const proposed = proposedTemplate(change);
  if (!proposed || change.environment !== env) {
    throw new Error(`The change request ${request} does not contain a template of ${env}.`);
  }
  return { catalog, stored: catalog.templates.find((t) => t.key === proposed.key), proposed, request: requestOf(change, true) };
}

/** TemplateEditor reads the template once, and saves only if it still has that revision. An empty key creates a template. */
export function TemplateEditor({ env, templateKey: key, request }: { env: string; templateKey: string; request: string | null }) {
  const loaded = useLoaded(() => load(env, key, request), key);
  const name = loaded.data?.stored?.key ?? key;
  return (
    <>
      <div class="title">
        <h1>{name ? `Edit template ${name}` : "New template"}</h1>
      </div>
      <LoadState of={loaded} what="the template" />
      {loaded.data && <Form {...loaded.data} />}
    </>
  );
}
