// The first step of a new rollout: the choice of its flag, or a plan file.
import { useState } from "preact/hooks";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import { matcher, rowOf } from "../shared/flag-rows";
import { TextField } from "../parts/fields";
import { RestoredNotice, useFormDraft } from "../parts/form-draft";
import { usePaged } from "../parts/paged";
import { StatusLabel } from "../flags/status-label";
import { flags } from "../server/store";
import { launchesNeedApproval } from "../server/write";
import { StartPanel } from "./start-submit";

/** flagBlocker returns why a flag cannot be rolled out, or "". */
export function flagBlocker({ flag = {}, killed }: FlagStateJson): string {
  const reasons = [
    flag.archived && "It is archived. Unarchive it first.",
    ...(flag.kind === "config"
      ? []
      : [
          killed && "It is killed. Unkill it first.",
          (flag.variants?.length ?? 0) < 2 && "It has only one variant. Add the new variant first.",
          !flag.enabled && !flag.off && "Users outside the rollout need an off variant. Choose one first.",
        ]),
  ];
  return reasons.find(Boolean) || "";
}

export function ChooseFlag({ env }: { env: string }) {
  const [filter, setFilter] = useState("");
  const all = flags.value.get(env);
  const fits = matcher(filter);
  const matches = [...(all ?? [])].flatMap(([key, state]) => (!state.flag?.archived && fits(rowOf(key, state)) ? [state] : []));
  const found = [...matches.filter((s) => !flagBlocker(s)), ...matches.filter(flagBlocker)];
  const { shown, showMore } = usePaged(found, 20, filter);
  const listStatus = () => {
    if (!all) {
      return "Loading…";
    }
    if (found.length > 0) {
      return "";
    }
    return filter ? "No flag matches." : `There are no flags in ${env}.`;
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>New rollout</h1>
          <p>Choose the flag or config to roll out in {env}.</p>
        </div>
        <a class="btn" href={screen({ start: "", plan: "file" })}>
          Use a plan file
        </a>
      </div>
      <div class="stack choose-flag">
        <TextField id="start-filter" label="Find a flag" focus value={filter} change={setFilter} />
        <ul>
          {shown.map((state) => (
            <li key={state.flag?.key}>
              <a href={screen({ start: state.flag?.key })}>{state.flag?.key}</a>
              {flagBlocker(state) ? <span class="muted small">{flagBlocker(state)}</span> : <StatusLabel state={state} />}
            </li>
          ))}
        </ul>
        {showMore}
        <p class="muted" role="status">
          {listStatus()}
        </p>
      </div>
    </>
  );
}

const example = `kind: RolloutPlan
name: checkout
flag: checkout
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 10m}, {setWeight: 50}, {hold: 30m}]
analysis: none`;

/** StartFromFile starts any plan, including those with gates or blue-green stages, which the form does not offer. */
export function StartFromFile({ env }: { env: string }) {
  const draft = useFormDraft<{ plan: string; later?: string; comment: string }>(["plan file", env], () => ({ plan: "", comment: "" }));
  const [plan, setPlan] = draft.field("plan");
  const [supersede, setSupersede] = useState(false);
  const [later, setLater] = draft.field("later");
  return (
    <>
      <div class="title">
        <div>
          <h1>Start a plan file</h1>
          <p>A plan file can use every field, including gates, analysis steps and blue-green stages. It starts in {env}.</p>
        </div>
      </div>
      <RestoredNotice of={draft} />
      <div class="split">
        <div class="stack plan-text">
          <TextField
            id="plan-file"
            label="Plan, in YAML or JSON"
            rows={18}
            spellcheck={false}
            placeholder={`# For example:\n${example}`}
            value={plan}
            change={setPlan}
          />
          <label class="plan-check">
            <input type="checkbox" checked={supersede} onChange={(e) => setSupersede(e.currentTarget.checked)} />
            <span>Supersede a rollout that controls the same rule or default</span>
          </label>
        </div>
        <aside class="stack sticky" aria-labelledby="go">
          <StartPanel
            env={env}
            title="Start a rollout from a plan file"
            blocker={plan.trim() ? "" : "Paste a plan."}
            proposes={launchesNeedApproval(env)}
            later={later}
            setLater={setLater}
            reason={draft.field("comment")}
            submitted={draft.discard}
            request={() => Promise.resolve({ plan, supersede })}
          />
        </aside>
      </div>
    </>
  );
}
