// The form that starts a rollout: audience, steps and metrics, or a template.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { api } from "../server/api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { RolloutJson, RolloutOverviewJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { query, screen } from "../shared/address";
import { requestOf } from "../reviews/change-draft";
import { proposedRollout } from "../reviews/change-forms";
import { decodeRecord } from "../shared/diff";
import { withTitle } from "../flags/draft";
import { counted } from "../shared/format";
import { freezesOf, thawOf } from "../shared/freezes";
import { useLoaded } from "../server/loaded";
import { toLocalInput, fromLocalInput } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { Fact, Variant, Estimate } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { type FormDraft, RestoredNotice, useFormDraft } from "../parts/form-draft";
import { Ladder } from "./ladder";
import { LoadState } from "../parts/load-state";
import {
  analysisOf,
  defaultCandidate,
  defaultControls,
  expandSteps,
  needsEnabling,
  newPlanForm,
  planError,
  planFor,
  planFormOf,
  planOf,
  type PlanForm,
  presets,
  rolloutAudiences,
  stepsOf,
  type Target,
} from "./plan";
import { futureInstant } from "../parts/when-field";
import { isQuery, metricFormOf, metricsOf } from "./plan-metric";
import { plannedTimes, stagesOf, supersededWeight, withMinWeight } from "../shared/rollout-steps";
import { percent, shares, valueText } from "../shared/served";
import { currentEnv, environment, flags, rolloutsOf } from "../server/store";
import { parsePercent, parseValue } from "../shared/values";
import { isProtected, launchesNeedApproval } from "../server/write";
import { PreviewedEffect, moveEffectOf } from "../parts/effect";
import { Frozen } from "../settings/freeze";
import { JsonField } from "../parts/json-field";
import { pageErrors } from "./known-metrics";
import { type Catalog, createOutcomeMetrics, loadCatalog, queryRunner } from "./start-data";
import { ChooseFlag, flagBlocker, StartFromFile } from "./start-flag";
import { EditMetrics, MetricTable } from "./start-metrics";
import { describeCounting, expectsRequests, OverviewFacts, startWarningsOf, useApplications, useStartPreview } from "./start-preview";
import { PlanCard, PlanOptions, type StepProblem, Timeline } from "./start-steps";
import { StartPanel } from "./start-submit";
import { saveAsTemplate } from "./template-actions";
import { formatValue, validateConfigValue, ValueChanges } from "../flags/value-dialogs";

function Section({ n, title, note, children }: { n: number; title: string; note?: string; children: ComponentChildren }) {
  return (
    <li>
      <span class="n" aria-hidden="true">
        {n}
      </span>
      <section class="stack" aria-labelledby={`section-${n}`}>
        <div class="head">
          <h2 id={`section-${n}`}>{title}</h2>
          <span class="muted small">{note}</span>
        </div>
        {children}
      </section>
    </li>
  );
}

interface Input {
  controls: string;
  to?: string;
  custom: PlanForm;
  /** The metrics of custom are final, so request health is no longer preselected. */
  keepsMetrics?: boolean;
  chosen?: ReturnType<typeof selection>;
  later?: string;
  /** The typed title of the edited request. */
  title?: string;
  comment: string;
}

interface TargetChoice {
  target: Target;
  /** The candidate's percentage today, if the audience gets a split. */
  splitWeight?: number;
  error: string;
  fields: ComponentChildren;
}

/** useTarget returns the fields that choose what to roll out, and the result. */
function useTarget({ flag = {} }: FlagStateJson, draft: FormDraft<Input>): TargetChoice {
  const [controls, setControls] = draft.field("controls");
  const [to, setTo] = draft.field("to");
  const key = flag.key ?? "";
  if (flag.kind === "config") {
    let value: Target["value"];
    let error: string;
    try {
      value = parseValue(flag.type, to ?? "");
      error = valueText(value) === valueText(flag.value) ? "The config already has this value." : "";
    } catch (e) {
      error = errorText(e);
    }
    const fields =
      flag.type === "object" ? (
        <>
          <JsonField
            label="New value"
            value={to ?? formatValue(flag.value)}
            change={setTo}
            validate={(next) => validateConfigValue(currentEnv(), flag, next)}
          />
          <ValueChanges before={flag.value} text={to ?? ""} />
        </>
      ) : (
        <TextField
          id="new-value"
          label="New value"
          hint={`The current value is ${valueText(flag.value).slice(0, 200)}.`}
          value={to ?? ""}
          error={to && error}
          change={setTo}
        />
      );
    return { target: { flag: key, controls: "default", value }, error: to === undefined ? "Enter the new value." : error, fields };
  }
  const audiences = rolloutAudiences(flag);
  const audience = audiences.find((a) => a.controls === controls);
  const serve = audience?.serve ?? {};
  const others = (flag.variants ?? []).map((v) => v.key ?? "").filter((v) => v !== serve.variant);
  const variant = to === undefined ? defaultCandidate(flag, serve) : others.find((v) => v === to);
  const splitWeight = serve.split && (shares(serve).find((s) => s.variant === variant)?.percent ?? 0);
  // A colleague's edit can remove what was chosen. Another audience or variant must not take its place unnoticed.
  const error = !audience ? "Choose the audience." : !variant ? "Choose the new variant." : "";
  const fields = (
    <>
      <div class="inline">
        <select aria-label="Audience" value={audience?.controls ?? ""} onChange={(e) => setControls(e.currentTarget.value)}>
          {!audience && <option value="">Choose</option>}
          {audiences.map((a) => (
            <option key={a.controls} value={a.controls}>
              {a.label}
            </option>
          ))}
        </select>
        <span>
          move{" "}
          {serve.variant ? (
            <>
              from <Variant name={serve.variant} />
            </>
          ) : (
            serve.split && "from their split"
          )}{" "}
          to
        </span>
        <select aria-label="To" value={variant ?? ""} onChange={(e) => setTo(e.currentTarget.value)}>
          {!variant && <option value="">Choose</option>}
          {others.map((v) => (
            <option key={v}>{v}</option>
          ))}
        </select>
      </div>
      {!variant && serve.variant && (
        <p class="muted">
          These users already get <Variant name={serve.variant} />.
        </p>
      )}
    </>
  );
  return { target: { flag: key, controls, variant }, splitWeight, error, fields };
}

/** useCustomPlan returns the custom plan and its setter. It adds the built-in metrics once the server reports that they would get data. */
function useCustomPlan(
  draft: FormDraft<Input>,
  { known, templates }: Catalog,
  overview?: RolloutOverviewJson,
): [PlanForm, (form: PlanForm) => void] {
  const { custom, keepsMetrics } = draft.values;
  const requests = useMemo(() => known.filter((k) => k.metric.requests).map((k) => metricFormOf(k.metric)), [known]);
  const pages = useMemo(() => metricFormOf(pageErrors.metric), []);
  const isDecided = keepsMetrics || templates.some((t) => t.default && t.metrics?.length);
  const lacks = (provider: string) => !isDecided && !custom.metrics.some((m) => m.provider === provider);
  const added = [
    ...(lacks("requests") && expectsRequests(overview) ? requests : []),
    ...(lacks("outcomes") && overview?.reportingPages?.length ? [pages] : []),
  ];
  return [
    added.length > 0 ? { ...custom, metrics: [...added, ...custom.metrics] } : custom,
    (form) => draft.update({ custom: form, keepsMetrics: keepsMetrics || Boolean(overview) }),
  ];
}

/** selection returns the state of the form while it starts from a template. */
const selection = (template: TemplateJson) => ({
  template,
  form: planFormOf(template),
  args: analysisOf(planFormOf(template).base.plan).args ?? {},
});

/** inputOf returns the state of the form for the rollout of a change request. */
function inputOf(change: ChangeJson): Input {
  const { after, steps } = proposedRollout(change)?.item ?? {};
  const { seat, ...plan } = decodeRecord<{ seat?: string; target?: { variant?: string; value?: unknown } }>(after) ?? {};
  const { variant, value } = plan.target ?? {};
  const to = value === undefined ? variant : typeof value === "string" ? value : JSON.stringify(value);
  const custom = planFormOf({ plan: plan as TemplateJson["plan"], expandedSteps: steps });
  const time = change.scheduledAt ?? change.startAt;
  return { controls: seat || "default", to, custom, keepsMetrics: true, later: time && toLocalInput(time, change.timezone), comment: "" };
}

/** inputOfRunning returns the state of the form for a rollout that it may supersede, without the steps that the rollout has passed. */
function inputOfRunning(r: RolloutJson): Input {
  const plan = Object.fromEntries(Object.entries(r.plan ?? {}).filter(([field]) => field !== "seat"));
  const form = planFormOf({ plan, expandedSteps: r.steps });
  const left = form.steps?.filter((s) => s.segment !== undefined || parsePercent(s.weight) >= Number(r.weight ?? 0));
  const to = r.value === undefined ? r.candidate : typeof r.value === "string" ? r.value : JSON.stringify(r.value);
  const custom = left?.length && left.length !== form.steps?.length ? { ...form, steps: left } : form;
  return { controls: r.seat || "default", to, custom, keepsMetrics: true, comment: "" };
}

/** loadRunning returns the live rollout of a flag with its plan. Of several, it returns that of the default. */
async function loadRunning(env: string, flag: string): Promise<RolloutJson | undefined> {
  const { rollouts = [] } = await api.read("RolloutService/List", { environment: env, flag, live: true });
  const id = (rollouts.find((r) => (r.seat || "default") === "default") ?? rollouts.at(0))?.id;
  return id ? (await api.read("RolloutService/Get", { environment: env, id })).rollout : undefined;
}

/** findPassedStep returns the first custom step that will not run in a rollout that starts at a weight. */
function findPassedStep({ steps = [] }: PlanForm, minWeight: number, remedy: string): StepProblem | undefined {
  const isPreset = presets.some((p) => JSON.stringify(p.steps) === JSON.stringify(steps)); // the timeline omits its passed steps
  const index = isPreset ? -1 : steps.findIndex((s) => s.segment === undefined && parsePercent(s.weight) < minWeight);
  return index < 0
    ? undefined
    : { index, text: `Step ${index + 1} will not run, because ${percent(minWeight)} already get the variant. Remove it. ${remedy}` };
}

/** loadRequest returns the change request whose rollout of a flag the form edits. */
async function loadRequest(id: string, env: string, flag: string): Promise<ChangeJson> {
  const { change = {} } = await api.read("ChangeService/Get", { id });
  if (change.environment !== env || proposedRollout(change)?.flag !== flag) {
    throw new Error(`The change request ${id} is not a rollout of ${flag} in ${env}.`);
  }
  return change;
}

/** Start waits for the first dry runs, because they can add a metric and warnings. */
const checking = "Checking the plan…";

interface StartFormProps {
  state: FlagStateJson;
  catalog: Catalog;
  change?: ChangeJson;
  /** The flag's rollout when the form was opened. */
  live?: RolloutJson;
}

function StartForm({ state, catalog, change, live }: StartFormProps) {
  const { env, templates } = catalog;
  const edited = change && requestOf(change, true);
  const draft = useFormDraft<Input>(["rollout", env, state.flag?.key ?? "", change?.id ?? "", change?.diffHash ?? ""], () =>
    change
      ? inputOf(change)
      : live
        ? inputOfRunning(live)
        : {
            controls: defaultControls(state.flag),
            custom: newPlanForm(catalog.known.filter((k) => k.isPreselected).map((k) => k.metric)),
            chosen: templates
              .filter((t) => t.default)
              .map(selection)
              .at(0),
            comment: "",
          },
  );
  const { target, splitWeight, error: targetError, fields } = useTarget(state, draft);
  const enable = needsEnabling(state.flag);
  const applications = useApplications(env, flagBlocker(state) || targetError ? undefined : target, enable);
  const known = useMemo(
    () => [
      ...catalog.known.map((k) => (k.metric.requests ? { ...k, origin: describeCounting(applications.data) ?? k.origin } : k)),
      ...(applications.data?.reportingPages?.length ? [pageErrors] : []),
    ],
    [catalog, applications.data],
  );
  const [custom, setCustom] = useCustomPlan(draft, catalog, applications.data);
  const [chosen, setChosen] = draft.field("chosen");
  const isChosen = (t: TemplateJson) => t.key === chosen?.template.key && t.revision === chosen?.template.revision;
  // Not part of the draft, because another rollout may be running when the user returns.
  const [supersede, setSupersede] = useState(false);
  const [later, setLater] = draft.field("later");
  const [attempted, setAttempted] = useState(false);
  const freezes = freezesOf(env).filter((f) => !f.flag || f.flag === target.flag);
  const policy = environment.value?.policy;
  const form = chosen?.form ?? custom;
  const running = rolloutsOf(env, target.flag).find((r) => (r.seat || "default") === target.controls);
  const minWeight = Math.max(splitWeight ?? 0, supersede && running ? supersededWeight(running, target, stepsOf(form)) : 0);
  const steps = withMinWeight(stepsOf(form), minWeight);
  const remedy =
    supersede && running ? "Only Abort lowers the percentage of a running rollout." : "To lower the percentage, edit the flag.";
  const passedStep = chosen ? undefined : findPassedStep(form, minWeight, remedy);
  const hasLowerSteps = stepsOf(form).some((s) => s.kind === "setWeight" && Number(s.weight ?? 0) < minWeight);
  const start = later ? Date.parse(fromLocalInput(later) ?? "") || undefined : Date.now();
  const allAt = planError(form) ? undefined : plannedTimes(steps, start)[stagesOf(steps).at(-1)?.first ?? 0];
  const watched = chosen?.template.metrics ?? [
    ...new Set([
      ...steps.flatMap((s) => (s.kind === "analysis" ? (s.names ?? []) : [])),
      ...metricsOf(form.metrics.filter((m) => m.name || m.outcome || m.event)).map((m) => m.name),
    ]),
  ];
  const fromTemplate = chosen && { ...target, template: chosen.template.key, by: form.by.trim(), args: chosen.args };
  const unchanged =
    chosen &&
    JSON.stringify([form.by.trim(), chosen.args]) === JSON.stringify([form.base.plan.target?.by ?? "", selection(chosen.template).args]);
  const rules = state.flag?.rules?.length ?? 0;
  const thaw = thawOf(env, target.flag);
  const isTimed = watched.length === 0 && !planError(form) && !applications.pending;
  const proposes =
    ((enable || isTimed) && isProtected(env)) ||
    (launchesNeedApproval(env) && (enable || !(policy?.rollouts === "templates" && unchanged)));
  const runner =
    flagBlocker(state) || targetError ? undefined : queryRunner(env, target, chosen?.args ?? analysisOf(form.base.plan).args ?? {}, enable);
  const blockers = [
    flagBlocker(state) && `${target.flag} cannot be rolled out. ${flagBlocker(state)}`,
    targetError,
    chosen &&
      !templates.some(isChosen) &&
      `The template ${chosen.template.key} was changed or deleted after you chose it. Choose the steps again.`,
    chosen ? "" : planError(form) || passedStep?.text,
    running && !supersede && "Another rollout controls this audience. Supersede it, or abort it first.",
    later === undefined && thaw > Date.now() && "No rollout starts during a freeze. Select “Later”.",
    applications.pending && checking,
  ];
  const finishedPlan = async () => planOf(await createOutcomeMetrics(env, custom));
  // A dry run sends the queries, so it omits those that are still being typed. A new event metric exists only after the start.
  const omitted = chosen ? [] : custom.metrics.filter((m) => m.selected && (isQuery(m) ? m.open : m.provider === "outcomes" && !m.outcome));
  const requestFor = (plan: PlanForm) => ({
    environment: env,
    enable,
    supersede: supersede && Boolean(running),
    ...(fromTemplate ? { fromTemplate } : { plan: planFor(planOf(plan), target) }),
  });
  const isComplete = !blockers.some(Boolean);
  const preview = useStartPreview(
    isComplete ? requestFor({ ...custom, metrics: custom.metrics.filter((m) => !omitted.includes(m)) }) : undefined,
    state.revision,
    futureInstant(later ?? ""),
    edited,
  );
  const { response, splitError } = (isComplete && preview.data) || {};
  const previewBlocker = splitError
    ? "This rollout cannot continue the split. See “Audience and variant”."
    : preview.pending && !response && checking;
  const customize = ({ form: { base, ...rest }, args }: ReturnType<typeof selection>) => {
    setCustom({ ...rest, base: { ...base, plan: { ...base.plan, analysis: { ...analysisOf(base.plan), args } } } });
    setChosen(undefined);
  };
  const failureAction = form.onFailure === "pause" ? "pauses" : "rolls back";
  return (
    <>
      <Frozen env={env} freezes={freezes} />
      <RestoredNotice of={draft} />
      <div class="split">
        <ol class="steps stack wide">
          <Section n={1} title="Audience and variant">
            {fields}
            <ErrorMessage text={splitError} />
            {Boolean(splitWeight) && response && (
              <p class="muted">
                The {percent(splitWeight ?? 0)} who get <Variant name={target.variant} /> keep it at every step, and after a rollback.
              </p>
            )}
            {running && (
              <label class="plan-check">
                <input type="checkbox" checked={supersede} onChange={(e) => setSupersede(e.currentTarget.checked)} />
                <span>
                  Supersede the <a href={screen({ rollout: running.id })}>running rollout</a>.
                </span>
              </label>
            )}
          </Section>
          <Section n={2} title="Steps">
            {templates.length > 0 && (
              <fieldset class="choices templates">
                <legend class="label">Templates, with their own metrics</legend>
                {templates.map((t) => (
                  <PlanCard
                    key={t.key}
                    name={`${t.key}${t.default ? " (default)" : ""}`}
                    about={t.description}
                    steps={t.expandedSteps ?? []}
                    checked={isChosen(t)}
                    choose={() => setChosen(selection(t))}
                  />
                ))}
              </fieldset>
            )}
            <fieldset class="choices">
              <legend class={templates.length > 0 ? "label" : "hide"}>Custom plan</legend>
              {presets.map((p) => (
                <PlanCard
                  key={p.name}
                  {...p}
                  steps={expandSteps(p.steps)}
                  checked={!chosen && custom.steps === p.steps}
                  choose={() => {
                    setChosen(undefined);
                    setCustom(custom.steps ? { ...custom, steps: p.steps } : { ...newPlanForm(), metrics: custom.metrics, steps: p.steps });
                  }}
                />
              ))}
            </fieldset>
            {chosen ? (
              <div class="stack">
                <div class="head">
                  <h3>Timeline</h3>
                  <button class="btn quiet end" type="button" onClick={() => customize(chosen)}>
                    Customize for this rollout
                  </button>
                </div>
                <Ladder steps={steps} times={plannedTimes(steps, start)} labelsOnly />
              </div>
            ) : (
              <Timeline env={env} form={custom} change={setCustom} start={start} minWeight={minWeight} problem={passedStep} />
            )}
            {hasLowerSteps && !passedStep && (
              <p class="note">
                Steps below {percent(minWeight)} will not run, because that percentage already gets the variant. {remedy}
              </p>
            )}
          </Section>
          <Section n={3} title="Metrics" note={`If a metric fails more often than tolerated, the rollout ${failureAction} automatically.`}>
            {chosen ? (
              <MetricTable known={known.filter((k) => k.metric.outcomes || k.metric.requests)} forms={form.metrics} runner={runner} />
            ) : (
              <EditMetrics
                forms={form.metrics}
                change={(metrics) => setCustom({ ...custom, metrics })}
                catalog={{ ...catalog, known }}
                runner={runner}
                showMissing={attempted}
              />
            )}
            {applications.data && !expectsRequests(applications.data) && !applications.data.reportingPages?.length && (
              <p class="small muted">
                Request health needs <a href={screen({ connect: target.flag })}>one line of middleware</a> in your application.
                {state.flag?.clientVisible && " Pages need the browser SDK's option reportErrors instead."}
              </p>
            )}
            {applications.error && !splitError && !preview.error && !preview.pending && (
              <p class="small muted">Could not check which applications count requests. {applications.error}</p>
            )}
            {chosen && watched.length === 0 && <p class="muted">This template has no metrics.</p>}
            {chosen && (
              <div class="btns">
                <button class="btn" type="button" onClick={() => customize(chosen)}>
                  Choose other metrics
                </button>
              </div>
            )}
          </Section>
          <li>
            <details class="panel" open={Object.keys(chosen?.args ?? {}).length > 0}>
              <summary>Options</summary>
              <div class="stack">
                <PlanOptions
                  form={form}
                  fixed={Boolean(chosen)}
                  change={(next) => (chosen ? setChosen({ ...chosen, form: next }) : setCustom(next))}
                />
                {chosen ? (
                  <div class="plan-fields">
                    {Object.entries(chosen.args).map(([name, value], i) => (
                      <TextField
                        key={name}
                        id={`argument-${i}`}
                        label={`Argument ${name}`}
                        value={value}
                        change={(text) => setChosen({ ...chosen, args: { ...chosen.args, [name]: text } })}
                      />
                    ))}
                  </div>
                ) : (
                  <div class="btns">
                    <ActionButton verb="template.put" env={env} onClick={() => saveAsTemplate(env, planError(custom), finishedPlan)}>
                      Save as template
                    </ActionButton>
                  </div>
                )}
              </div>
            </details>
          </li>
        </ol>
        <aside class="stack sticky" aria-labelledby="go">
          <StartPanel
            env={env}
            of={state.flag}
            title={`Roll out ${target.flag}: ${target.variant ?? valueText(target.value)}`}
            blocker={blockers.find(Boolean) || previewBlocker || ""}
            proposes={proposes}
            edited={withTitle(edited, draft.values.title)}
            rename={(title) => draft.update({ title })}
            later={later}
            setLater={(time) =>
              setLater(time && later === undefined && Number.isFinite(thaw) ? toLocalInput(new Date(thaw + 60_000).toISOString()) : time)
            }
            reason={draft.field("comment")}
            submitted={draft.discard}
            attempt={() => setAttempted(true)}
            request={async () => requestFor(chosen ? custom : await createOutcomeMetrics(env, custom))}
            effect={isComplete && !splitError && <PreviewedEffect narrow of={{ ...preview, data: response && moveEffectOf(response) }} />}
          >
            <ul class="facts" aria-busy={preview.pending}>
              <OverviewFacts
                overview={
                  response?.overview && omitted.length === 0 ? response.overview : { ...response?.overview, metrics: watched.join(", ") }
                }
                warnings={startWarningsOf(response)}
                isTimed={isTimed}
              />
              {allAt !== undefined && (
                <Fact icon="clock">
                  It reaches 100&nbsp;% no earlier than <Estimate at={allAt} />.
                </Fact>
              )}
              {enable && state.flag?.off && (
                <Fact icon={rules > 0 ? "warn" : "flag"}>
                  Targeting is turned on with the start.{" "}
                  {rules > 0 && `Its ${counted(rules, "rule")} ${rules === 1 ? "applies" : "apply"} at once, even after a rollback. `}
                </Fact>
              )}
              {isTimed && !response?.overview && <Fact icon="warn">There are no metrics, so nothing rolls back automatically.</Fact>}
              {steps.some((s) => s.kind === "approval") && <Fact icon="person">A step waits for an approver other than you.</Fact>}
            </ul>
          </StartPanel>
        </aside>
      </div>
    </>
  );
}

function StartFlag({ env, flagKey, request }: { env: string; flagKey: string; request: string | null }) {
  const loaded = useLoaded(
    () => Promise.all([loadCatalog(env, flagKey), request ? loadRequest(request, env, flagKey) : undefined, loadRunning(env, flagKey)]),
    `${env} ${flagKey}`,
  );
  const all = flags.value.get(env);
  const state = all?.get(flagKey);
  if (all && !state) {
    return (
      <div class="empty">
        <h1>
          Flag {flagKey} not found in {env}
        </h1>
        <a class="btn" href={screen({ start: "" })}>
          Choose another flag
        </a>
      </div>
    );
  }
  return (
    <>
      <div class="title">
        <div>
          <h1>
            Roll out <a href={screen({ flag: flagKey })}>{flagKey}</a>
          </h1>
          <p>{state?.flag?.description || state?.flag?.name}</p>
        </div>
      </div>
      {state && flagBlocker(state) && (
        <p class="note loud">
          <span>
            <b>This flag cannot be rolled out.</b> {flagBlocker(state)} <a href={screen({ flag: flagKey })}>Open the flag</a>
          </span>
        </p>
      )}
      <LoadState of={{ ...loaded, data: state && loaded.data }} what="the templates and metrics" />
      {state && loaded.data && <StartForm state={state} catalog={loaded.data[0]} change={loaded.data[1]} live={loaded.data[2]} />}
    </>
  );
}

export function Start() {
  const [env, key, request] = [currentEnv(), query.value.get("start") ?? "", query.value.get("request")];
  return key ? (
    <StartFlag key={`${env}/${key}/${request}`} env={env} flagKey={key} request={request} />
  ) : query.value.has("plan") ? (
    <StartFromFile key={env} env={env} />
  ) : (
    <ChooseFlag env={env} />
  );
}
