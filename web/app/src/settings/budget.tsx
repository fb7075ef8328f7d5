// The error budget of an environment: its status and the dialog that edits it.
import { api } from "../server/api";
import type { BudgetJson } from "../api/hoist/v1/rollout_pb";
import { fieldSaver } from "../shared/field-save";
import { ActionButton } from "../parts/act";
import { Icon, When } from "../parts/basics";
import { formState, SelectField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { compactDuration } from "./policy";
import { Shown } from "../shared/shown";
import { required } from "../shared/shown-objects";
import { numberIn } from "../shared/values";
import { write } from "../server/write";
import { Detail, Section, settingsChanged, useSettings } from "./settings-section";

/** A budget as the form shows it. The objective is a percentage. */
type BudgetForm = Record<"objective" | "period" | "interval" | "source" | "address" | "bad" | "total", string>;

const labels: BudgetForm = {
  objective: "Objective",
  period: "Period",
  interval: "Measurement interval",
  source: "Metric source",
  address: "Prometheus address",
  bad: "Query for failed requests",
  total: "Query for all requests",
};

/** scale multiplies without binary rounding errors, so that 99.9 % is 0.999. */
const scale = (value: number, factor: number): number => Number((value * factor).toPrecision(12));

function budgetForm({
  objective,
  period = "",
  interval = "",
  source = "",
  address = "",
  bad = "",
  total = "",
}: BudgetJson = {}): BudgetForm {
  return {
    objective: objective ? String(scale(Number(objective), 100)) : "",
    period: compactDuration(period),
    interval: compactDuration(interval),
    source,
    address,
    bad,
    total,
  };
}

function budgetDocument({ objective, source, address, ...rest }: BudgetForm): string {
  const percent = numberIn(labels.objective, objective);
  if (!(percent > 0 && percent < 100)) {
    throw new Error(`${labels.objective}: enter a percentage above 0 and below 100, such as 99.9.`);
  }
  const strings = Object.entries({ ...rest, ...(source ? { source } : { address }) }).map(([field, text]) => [
    field,
    text.trim() || undefined,
  ]);
  return JSON.stringify({ objective: scale(percent, 0.01), ...Object.fromEntries(strings) });
}

function SourceField({ source, change }: { source: string; change: (source: string) => void }) {
  const { data: known = [], error } = useSettings(
    async () => (await api.read("RolloutService/ListMetricSources", {})).names ?? [],
    "sources",
  );
  const options = [...new Set(["", ...known, source])].map((name) => [name, name || "Another Prometheus server"] as const);
  return (
    <SelectField
      id="budget-source"
      label={labels.source}
      options={options}
      hint={error && `Could not load the metric sources: ${error}`}
      value={source}
      change={change}
    />
  );
}

function editBudget(env: string, budget: BudgetJson | undefined): void {
  const form = formState(budget ? budgetForm(budget) : { ...budgetForm(), objective: "99.9", period: "30d", interval: "1m" });
  const save = fieldSaver<BudgetForm, BudgetJson>({
    opened: budgetForm(budget),
    describe: (field, current) => `${labels[field]} to “${current[field]}”`,
    read: async () => {
      const { budget: current = {} } = await api.read("RolloutService/GetBudget", {
        environment: env,
        read: { consistency: "CONSISTENCY_LINEARIZABLE" },
      });
      return { value: budgetForm(current), version: current };
    },
    write: (merged, _, expected) => write("RolloutService/SetBudget", { environment: env, budget: budgetDocument(merged), expected }),
  });
  const text = (field: keyof BudgetForm, options: { hint?: string; placeholder?: string; rows?: number; focus?: boolean }) => (
    <TextField
      id={`budget-${field}`}
      label={labels[field]}
      required
      spellcheck={false}
      value={form.value[field]}
      change={(value) => form.set({ [field]: value })}
      {...options}
    />
  );
  openDialog({
    title: `Error budget of ${env}`,
    text: "While the budget burns fast, no rollout advances. When it is exhausted, the environment is frozen until it recovers.",
    wide: true,
    more: () => (
      <>
        <div class="field-pair">
          {text("objective", { hint: "The percentage of requests that must succeed.", focus: true })}
          {text("period", { hint: "A duration such as 30d." })}
          <SourceField source={form.value.source} change={(source) => form.set({ source })} />
          {text("interval", {})}
        </div>
        {!form.value.source && text("address", { placeholder: "For example, http://prometheus:9090" })}
        {text("bad", { rows: 2, placeholder: 'For example, sum(rate(http_requests_total{code=~"5.."}[{{window}}]))' })}
        {text("total", {
          rows: 2,
          placeholder: "For example, sum(rate(http_requests_total[{{window}}]))",
          hint: "In both queries, write {{window}} for the range.",
        })}
      </>
    ),
    action: "Save",
    shows: [],
    act: async () => {
      await save(form.value);
      settingsChanged(`Saved the error budget of ${env}.`);
    },
  });
}

function removeBudget(env: string, budget: BudgetJson): void {
  const shown = new Shown(budget, {
    name: "the error budget",
    read: async () => required((await api.read("RolloutService/GetBudget", { environment: env })).budget),
    essence: budgetForm,
    events: () => [{ environment: env, verb: "environment.budget" }],
  });
  openDialog({
    title: `Remove the error budget of ${env}?`,
    text: "Rollouts no longer wait for it. If the budget has frozen the environment, that freeze ends.",
    action: "Remove",
    danger: true,
    shows: [shown],
    act: async () => {
      await write("RolloutService/SetBudget", { environment: env, budget: "", expected: shown.value });
      settingsChanged(`Removed the error budget of ${env}.`);
    },
  });
}

const tiers = new Map(Object.entries({ ticket: "Budget burning slowly", page: "Budget burning fast", exhausted: "Budget exhausted" }));

/** BudgetBadge never shows a budget as met without a current measurement. */
export function BudgetBadge({ budget: { tier, failing, numbers } }: { budget: BudgetJson }) {
  const unknown = failing ? "Budget cannot be measured" : !numbers && "Budget not measured yet";
  const harm = Boolean(tier || failing);
  return (
    <span class={harm ? "badge harm" : "badge"}>
      <Icon name={harm ? "warn" : unknown ? "clock" : "check"} />
      {tier ? (tiers.get(tier) ?? tier) : unknown || "Within budget"}
    </span>
  );
}

function BudgetFacts({ budget }: { budget: BudgetJson }) {
  const { objective, period, interval, source, address, bad, total } = budgetForm(budget);
  return (
    <dl class="pairs settings-pairs">
      <dt>Status</dt>
      <dd>
        <BudgetBadge budget={budget} />{" "}
        {budget.tier && budget.at && (
          <>
            since <When at={budget.at} />
          </>
        )}
        <Detail>{budget.numbers && `Last measurement: ${budget.numbers}`}</Detail>
        <ErrorMessage text={budget.failing && `The queries fail, so the last known status applies: ${budget.failing}`} />
      </dd>
      <dt>{labels.objective}</dt>
      <dd>{`${objective}\u00a0% of requests succeed over ${period}`}</dd>
      <dt>{labels.source}</dt>
      <dd>{`${source || address}, every ${interval}`}</dd>
      <dt>Failed requests</dt>
      <dd>
        <code>{bad}</code>
      </dd>
      <dt>All requests</dt>
      <dd>
        <code>{total}</code>
      </dd>
    </dl>
  );
}

export function Budget({ env, budget }: { env: string; budget: BudgetJson | undefined }) {
  const actions = (
    <>
      {budget && (
        <ActionButton verb="environment.budget" env={env} class="btn quiet" onClick={() => removeBudget(env, budget)}>
          Remove budget
        </ActionButton>
      )}
      <ActionButton verb="environment.budget" env={env} onClick={() => editBudget(env, budget)}>
        {budget ? "Edit budget" : "Set budget"}
      </ActionButton>
    </>
  );
  return (
    <Section
      title="Error budget"
      about={!budget && "None. With an error budget, rollouts wait while too many requests fail."}
      actions={actions}
    >
      {budget && <BudgetFacts budget={budget} />}
    </Section>
  );
}
