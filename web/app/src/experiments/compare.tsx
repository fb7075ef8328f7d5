// The form that creates an experiment or edits a draft.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ApiError } from "../server/api";
import type { ExperimentJson } from "../api/hoist/v1/experiment_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { navigate, query, screen } from "../shared/address";
import { audiencesOf, type ExperimentForm, formOf, isComparable, readForm, weightsOf } from "./experiment-form";
import { freezesOf } from "../shared/freezes";
import { ActionButton } from "../parts/act";
import { Advanced, Fact } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { RestoredNotice, useFormDraft } from "../parts/form-draft";
import { LoadState } from "../parts/load-state";
import { describeWeights, displayName, freeKey } from "./results";
import { percent } from "../shared/served";
import { flags, currentEnv } from "../server/store";
import { write } from "../server/write";
import { confirmMove } from "./experiment-actions";
import { MetricsStep } from "./experiment-metrics";
import { Planner } from "./experiment-planner";
import { ChooseFlag, VariantsStep } from "./experiment-variants";
import { type ExperimentData, useExperiments } from "./experiments";
import { Frozen } from "../settings/freeze";

function Step({ number, title, children }: { number: number; title: string; children: ComponentChildren }) {
  return (
    <li>
      <span class="n" aria-hidden="true">
        {number}
      </span>
      <section class="stack" aria-labelledby={`step-${number}`}>
        <h2 id={`step-${number}`}>{title}</h2>
        {children}
      </section>
    </li>
  );
}

/** EnableFact explains the start of an experiment on a flag whose definition has targeting off. */
function EnableFact({ env, state, controls }: { env: string; state: FlagStateJson; controls: string }) {
  const { flag = {}, status } = state;
  if (status === "on" && audiencesOf(state).some((a) => ["default", controls].includes(a.controls) && a.serve.variant !== flag.off)) {
    return (
      <Fact icon="warn">
        Only a schedule keeps targeting on. Before you start, run <code>{`hoist flag enable ${flag.key} -e ${env}`}</code>.
      </Fact>
    );
  }
  if (!flag.off) {
    return <Fact icon="warn">{flag.key} has no off variant to serve as the control. Save a draft, and choose one before you start.</Fact>;
  }
  const hasOtherRules = flag.rules?.some((r) => `rule:${r.id}` !== controls);
  return (
    <Fact icon={hasOtherRules ? "warn" : "flag"}>
      Targeting is turned on with the start. {hasOtherRules && "The flag's other targets and rules apply at once, even after a pause."}
    </Fact>
  );
}

/** groupHint reports how much of a mutual exclusion group other experiments have allocated. */
function groupHint(group: string, experiments: ExperimentJson[]): string {
  const members = experiments.filter((x) => group && x.group === group && (x.state === "RUNNING" || x.state === "PAUSED"));
  const allocated = members.reduce((sum, x) => sum + Number(x.groupShare ?? 0), 0);
  return members.length > 0
    ? `${percent(100 - allocated)} is free. In this group: ${members.map(displayName).join(", ")}.`
    : "Experiments in one group have no users in common.";
}

type TextName = { [Name in keyof ExperimentForm]-?: ExperimentForm[Name] extends string ? Name : never }[keyof ExperimentForm];

function Form({
  env,
  draft,
  known,
  reload,
}: {
  env: string;
  draft: ExperimentJson | undefined;
  known: ExperimentData;
  reload: () => void;
}) {
  const flagKey = draft?.flag ?? query.value.get("compare") ?? "";
  const found = flags.value.get(env)?.get(flagKey);
  const state = isComparable(found?.flag) ? found : undefined;
  // revision is the version that the form was filled from. A save fails if a colleague has edited the draft since.
  const input = useFormDraft(["experiment", env, flagKey, draft?.key ?? ""], () => ({
    flagKey,
    revision: draft?.revision ?? "0",
    ...formOf(draft),
  }));
  const typed = input.values;
  const [planning, setPlanning] = useState(false);
  const [error, setError] = useState("");
  const [busy, setBusy] = useState("");
  const freezes = freezesOf(env);

  const { metrics, experiments } = known;
  const primary = metrics.find((m) => m.key === typed.metric) ?? metrics.find((m) => m.good === "up") ?? metrics[0];
  // Another flag resets the choices that depend on the flag, and keeps the rest.
  const reset = typed.flagKey === flagKey ? {} : { flagKey, controls: "", variants: undefined, weights: new Map<string, string>() };
  const form = {
    ...typed,
    ...reset,
    metric: primary?.key ?? "",
    guardrails: typed.guardrails.filter((key) => metrics.some((m) => m.key === key)),
  };
  const update = (change: Partial<ExperimentForm>) => input.update({ ...form, ...change });
  const field = (name: TextName) => ({ id: `experiment-${name}`, value: form[name], change: (text: string) => update({ [name]: text }) });

  const audience = state && audiencesOf(state).find((a) => a.controls === (form.controls || "default"));
  const control = audience?.serve.variant;
  const weights = state?.flag && control ? weightsOf(form, state.flag, control) : new Map<string, string>();
  const derivedKey = freeKey(flagKey, new Set(experiments.map((x) => x.key ?? "")), "experiment");
  const key = form.key.trim() || derivedKey;
  const { experiment, errors } = readForm(form, key, weights);
  const missingChoice = () => {
    if (!state) {
      return "a flag";
    }
    if (!audience) {
      return "an audience";
    }
    if (!control) {
      return "the control";
    }
    if (weights.size < 2) {
      return "at least one treatment";
    }
    return !primary ? "a primary metric" : "";
  };
  const choice = missingChoice();
  const missing = choice ? `Choose ${choice}.` : (Object.values(errors).find(Boolean) ?? "");
  const percentages = (experiment.arms ?? []).map((a) => Number(a.weight));

  const { group, splitBy, plannedUsers, minDuration, covariate, breakdown } = form;
  const usesAdvanced =
    form.traffic !== "100" ||
    form.plannedEnd ||
    [group, splitBy, plannedUsers, minDuration, covariate, breakdown, draft ? "" : form.key].some(Boolean);

  const save = async (start: boolean) => {
    if (busy || missing) {
      return;
    }
    setBusy(start ? "start" : "save");
    setError("");
    try {
      const planned = { ...experiment, flag: flagKey, controls: audience?.controls };
      const { experiment: stored = {} } = await write("ExperimentService/Put", {
        environment: env,
        experiment: planned,
        write: { expectedRevision: typed.revision },
      });
      input.discard();
      navigate(screen({ experiment: key }));
      if (start) {
        confirmMove({ ...stored, environment: env }, "start"); // only a stored draft has an effect
      }
    } catch (err) {
      const code = err instanceof ApiError ? err.code : "";
      setError(
        code === "EXISTS"
          ? `Experiment ${key} already exists. Choose another key.`
          : code === "CONFLICT" && draft
            ? "Another user has changed this draft, so nothing was saved. Reload the page to edit their version."
            : errorText(err),
      );
    }
    setBusy("");
  };
  const submit = (e: Event) => {
    e.preventDefault();
    void save(true);
  };
  return (
    <>
      <Frozen env={env} freezes={freezes} />
      <RestoredNotice of={input} />
      <div class="split">
        <ol class="steps stack wide">
          <Step number={1} title="Variants">
            {!draft && <ChooseFlag env={env} flag={flagKey} />}
            {draft && !state && <ErrorMessage text={`The flag ${flagKey} was deleted or archived, or has only one variant.`} />}
            {state && (
              <VariantsStep
                env={env}
                state={state}
                audience={audience}
                weights={weights}
                error={errors.weights}
                form={form}
                update={update}
              />
            )}
          </Step>
          <Step number={2} title="Metrics">
            <MetricsStep env={env} metrics={metrics} reload={reload} form={form} update={update} />
          </Step>
          <Step number={3} title="Traffic and analysis">
            <p class="small muted">By default the whole audience takes part, and the experiment runs until you end it.</p>
            <Advanced open={usesAdvanced}>
              <div class="field-row">
                <TextField
                  {...field("traffic")}
                  label="Traffic, in percent"
                  hint="All other users get the control and are not counted."
                  error={errors.traffic}
                />
                <TextField {...field("group")} label="Mutual exclusion group (optional)" hint={groupHint(form.group.trim(), experiments)} />
                <TextField
                  {...field("splitBy")}
                  label="Randomization unit"
                  placeholder="targetingKey"
                  hint="The attribute that identifies a user, such as account_id."
                />
              </div>
              <div class="btns">
                <button class="btn" type="button" aria-expanded={planning} onClick={() => setPlanning(!planning)}>
                  Sample size calculator
                </button>
              </div>
              {planning && (
                <Planner
                  env={env}
                  metric={primary}
                  weights={percentages.length > 1 ? percentages : [50, 50]}
                  use={(plannedUsers, plannedEnd) => update({ plannedUsers, plannedEnd })}
                />
              )}
              <div class="field-row">
                <TextField
                  {...field("plannedUsers")}
                  label="Planned users (optional)"
                  hint="In all variants together. The test is most sensitive at this size."
                  error={errors.plannedUsers}
                />
                <TextField
                  {...field("minDuration")}
                  label="Minimum duration (optional)"
                  hint="No variant is called better earlier. For example, 7d covers weekly cycles and short novelty effects."
                />
              </div>
              <div class="field-row">
                <TextField
                  {...field("covariate")}
                  label="Covariate (optional)"
                  hint="A numeric attribute from before the experiment, for variance reduction (CUPED)."
                />
                <TextField
                  {...field("breakdown")}
                  label="Breakdown attributes (optional)"
                  hint="Up to three, separated by commas, such as country, platform. SDKs send only those in their exposureAttributes option."
                  error={errors.breakdown}
                />
              </div>
              <label class="inline">
                <input type="checkbox" checked={form.plannedEnd} onChange={() => update({ plannedEnd: !form.plannedEnd })} />
                Run a final test at the planned size
              </label>
              {!draft && <TextField {...field("key")} label="Experiment key (optional)" placeholder={derivedKey} />}
            </Advanced>
          </Step>
        </ol>
        <aside class="stack sticky" aria-labelledby="go">
          <form class="panel stack" onSubmit={submit}>
            <h2 id="go">4&ensp;Start</h2>
            <ul class="facts">
              {state?.flag && !state.flag.enabled && <EnableFact env={env} state={state} controls={form.controls} />}
              {state?.killed && <Fact icon="warn">{flagKey} is killed. Save a draft, and unkill the flag before you start.</Fact>}
              {weights.size > 1 && !errors.weights && !errors.traffic && (
                <Fact icon="people">
                  {experiment.group &&
                    `${percent(Number(experiment.groupShare))} of the audience takes part, in the group ${experiment.group}: `}
                  {describeWeights(experiment)}. Each user keeps their variant.
                </Fact>
              )}
            </ul>
            <TextField {...field("name")} label="Name or question, such as “Does a blue button sell more?”" />
            <TextField {...field("hypothesis")} label="Hypothesis" rows={2} />
            <ErrorMessage text={error} reveal />
            <div class="act">
              <p>{missing || [...weights.keys()].join(" or ")}</p>
              <ActionButton
                verb="experiment.put"
                env={env}
                of={state?.flag}
                busy={busy === "save"}
                disabled={Boolean(missing)}
                onClick={() => void save(false)}
              >
                Save as draft
              </ActionButton>
              <ActionButton
                verb="experiment.start"
                env={env}
                of={state?.flag}
                class="btn primary"
                type="submit"
                busy={busy === "start"}
                disabled={Boolean(missing)}
                describedBy={missing ? "missing" : undefined}
              >
                Review and start
              </ActionButton>
            </div>
            {missing && (
              <p class="small muted" id="missing">
                {missing}
              </p>
            )}
          </form>
        </aside>
      </div>
    </>
  );
}

export function Compare() {
  const env = currentEnv();
  const loaded = useExperiments(env);
  const draftKey = query.value.get("draft");
  const draft = loaded.data?.experiments.find((x) => x.key === draftKey && x.state === "DRAFT");
  const gone = loaded.data && draftKey && !draft;
  return (
    <>
      <div class="title">
        <div>
          <h1>{draft ? displayName(draft) : "Create experiment"}</h1>
          <p>Users are not affected until the experiment starts.</p>
        </div>
      </div>
      <LoadState of={flags.value.has(env) ? loaded : { ...loaded, data: undefined }} what="flags and metrics" />
      {gone && (
        <p class="note">
          {env} has no draft {draftKey}. It was started or deleted.
        </p>
      )}
      {loaded.data && !gone && flags.value.has(env) && (
        <Form key={`${env}/${draft?.key}`} env={env} draft={draft} known={loaded.data} reload={loaded.reload} />
      )}
    </>
  );
}
