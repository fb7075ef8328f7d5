// The steps of a plan: the cards that choose them, their timeline, and the table that edits them.
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { RolloutStepJson } from "../api/hoist/v1/rollout_pb";
import type { ListSegmentsResponseJson } from "../api/hoist/v1/segment_pb";
import { screen } from "../shared/address";
import { useLoaded } from "../server/loaded";
import { Icon } from "../parts/basics";
import { ErrorMessage, TextField } from "../parts/fields";
import { Ladder, Thumbnail } from "./ladder";
import { type PlanForm, type StepForm, stepsError, stepsOf } from "./plan";
import { planDuration, plannedTimes, withMinWeight } from "../shared/rollout-steps";
import { parsePercent } from "../shared/values";

export function PlanCard({
  name,
  about,
  steps,
  checked,
  choose,
}: {
  name: string;
  about?: string;
  steps: RolloutStepJson[];
  checked: boolean;
  choose: () => void;
}) {
  return (
    <label>
      <input type="radio" name="plan" checked={checked} onChange={choose} />
      <b>{name}</b>
      <Thumbnail steps={steps} />
      <span>{planDuration(steps)}</span>
      <span class="muted small">{about}</span>
    </label>
  );
}

function SegmentChoice({ env, step, value, change }: { env: string; step: number; value: string; change: (segment: string) => void }) {
  const { data: keys, error } = useLoaded(async () => {
    const all: string[] = [];
    for (let pageToken: string | undefined = ""; pageToken !== undefined;) {
      const page: ListSegmentsResponseJson = await api.read("SegmentService/List", { environment: env, pageSize: 1000, pageToken });
      all.push(...(page.segments ?? []).map((s) => s.state?.segment?.key ?? ""));
      pageToken = page.nextPageToken || undefined;
    }
    return all;
  }, env);
  return (
    <>
      <select aria-label={`Segment of step ${step}`} value={value} onChange={(e) => change(e.currentTarget.value)}>
        <option value="">{keys || error ? "Choose a segment" : "Loading…"}</option>
        {[...new Set([...(keys ?? []), value])].filter(Boolean).map((key) => (
          <option key={key}>{key}</option>
        ))}
      </select>
      {keys?.length === 0 && <a href={screen({ at: "segments" })}>Create a segment first</a>}
      <ErrorMessage text={error} />
    </>
  );
}

/** StepProblem is shown at the percentage of the step with the index. */
export interface StepProblem {
  index: number;
  text: string;
}

function EditSteps({
  env,
  steps,
  problem,
  change,
}: {
  env: string;
  steps: StepForm[];
  problem?: StepProblem;
  change: (steps: StepForm[]) => void;
}) {
  const put = (i: number, next: Partial<StepForm>) => change(steps.map((s, j) => (j === i ? { ...s, ...next } : s)));
  const rings = steps.filter((s) => s.segment !== undefined).length;
  const addPercentage = () => {
    const [last, before] = [steps.at(-1), steps.at(-2)].map((s) => parsePercent(s?.weight ?? "") || 0) as [number, number];
    const added = (weight: number) => ({ weight: String(+weight.toFixed(3)), wait: "10m" });
    change(
      last < 100 ? [...steps, added(Math.min(100, last * 2 || 1))] : [...steps.slice(0, -1), added((before + 100) / 2), ...steps.slice(-1)],
    );
  };
  return (
    <>
      <table class="table plan-steps">
        <thead>
          <tr>
            <th scope="col">Audience</th>
            <th scope="col">Duration (empty: until approved)</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {steps.map((s, i) => (
            <Fragment key={i}>
              <tr>
                <td>
                  {s.segment === undefined ? (
                    <span class="inline">
                      <input
                        inputMode="decimal"
                        aria-label={`Percentage of step ${i + 1}`}
                        aria-invalid={problem?.index === i}
                        aria-describedby={problem?.index === i ? "step-problem" : undefined}
                        value={s.weight}
                        onInput={(e) => put(i, { weight: e.currentTarget.value })}
                      />
                      %
                    </span>
                  ) : (
                    <SegmentChoice env={env} step={i + 1} value={s.segment} change={(segment) => put(i, { segment })} />
                  )}
                </td>
                <td>
                  <input aria-label={`Duration of step ${i + 1}`} value={s.wait} onInput={(e) => put(i, { wait: e.currentTarget.value })} />
                </td>
                <td class="num">
                  <button
                    class="btn quiet"
                    type="button"
                    aria-label={`Remove step ${i + 1}`}
                    onClick={() => change(steps.filter((_, j) => j !== i))}
                  >
                    Remove
                  </button>
                </td>
              </tr>
              {problem?.index === i && (
                <tr class="wraps">
                  <td colSpan={3}>
                    <ErrorMessage id="step-problem" text={problem.text} />
                  </td>
                </tr>
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
      <div class="btns">
        <button class="btn" type="button" onClick={addPercentage}>
          <Icon name="plus" />
          Add a step
        </button>
        <button
          class="btn"
          type="button"
          onClick={() => change([...steps.slice(0, rings), { weight: "", segment: "", wait: "1d" }, ...steps.slice(rings)])}
        >
          <Icon name="plus" />
          Add a ring
        </button>
      </div>
    </>
  );
}

/** Timeline shows the steps of a form. With start, in Unix milliseconds, it also shows when each begins. */
export function Timeline({
  env,
  form,
  change,
  start,
  minWeight,
  problem,
}: {
  env: string;
  form: PlanForm;
  change: (form: PlanForm) => void;
  start?: number;
  minWeight?: number;
  problem?: StepProblem;
}) {
  const [opened, setOpened] = useState(false);
  const error = form.steps ? stepsError(form.steps) : "";
  const editing = opened || error !== "" || problem !== undefined;
  const steps = withMinWeight(stepsOf(form), minWeight);
  return (
    <div class="stack">
      <div class="head">
        <h3>Timeline</h3>
        {form.steps ? (
          <button class="btn quiet end" type="button" aria-expanded={editing} onClick={() => setOpened(!editing)}>
            Change the steps
          </button>
        ) : (
          <span class="muted small">The form cannot edit these steps, and keeps them unchanged.</span>
        )}
      </div>
      {editing && form.steps && (
        <EditSteps
          env={env}
          steps={form.steps}
          problem={error ? undefined : problem}
          change={(edited) => {
            setOpened(true);
            change({ ...form, steps: edited });
          }}
        />
      )}
      {error ? <ErrorMessage text={error} /> : <Ladder steps={steps} times={plannedTimes(steps, start)} labelsOnly={start !== undefined} />}
    </div>
  );
}

/** PlanOptions edits the bucketing attribute and, unless a template fixes it, the action on failure. */
export function PlanOptions({ form, change, fixed }: { form: PlanForm; change: (form: PlanForm) => void; fixed?: boolean }) {
  return (
    <div class="plan-fields">
      <TextField
        id="plan-by"
        label="Bucket by"
        placeholder="targetingKey"
        hint="Users with the same value of this attribute get the same variant."
        value={form.by}
        change={(by) => change({ ...form, by })}
      />
      {!fixed && (
        <div class="field">
          <label for="plan-failure">If a metric fails</label>
          <select id="plan-failure" value={form.onFailure} onChange={(e) => change({ ...form, onFailure: e.currentTarget.value })}>
            <option value="rollback">Roll back</option>
            <option value="pause">Pause</option>
          </select>
        </div>
      )}
    </div>
  );
}
