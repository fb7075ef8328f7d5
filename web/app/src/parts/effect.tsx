// The server's rows about what a write does to users. Every draft, review and confirmation begins with it.
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { isTransient } from "../server/api";
import type { EffectJson, ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagReceiptJson } from "../api/hoist/v1/flag_pb";
import { arrangeEffect, type EffectLayout, withFlagNames } from "../shared/effect-text";
import { AutoApplyChoice } from "./auto-apply";
import { CodeText, Icon } from "./basics";
import { errorText } from "./dialog";
import { asSentence, describeWarning } from "../server/problems";
import { failedBefore } from "../shared/risk";
import { Shown, shownEffects } from "../shared/shown";
import { currentEnv } from "../server/store";
import type { Written } from "../server/write";

/** The debounce delay of preview requests, in milliseconds. */
const debounceMs = 250;

export interface Preview<T> {
  data?: T;
  error?: string;
  /** The request for the current input has not returned yet, so data and error belong to an earlier input. */
  pending: boolean;
}

/** usePreview calls load, debounced, whenever one of the inputs changes. A superseded request is aborted. */
export function usePreview<T>(load: (signal: AbortSignal) => Promise<T>, inputs: unknown[]): Preview<T> {
  const [result, setResult] = useState<{ inputs: unknown[]; data?: T; error?: string }>();
  useEffect(() => {
    const request = new AbortController();
    const send = async () => {
      const outcome = await load(request.signal).then(
        (data) => ({ data }),
        (e: unknown) => ({ error: errorText(e) }),
      );
      if (!request.signal.aborted) {
        setResult({ inputs, ...outcome });
      }
    };
    const timer = setTimeout(() => void send(), result ? debounceMs : 0);
    return () => {
      request.abort();
      clearTimeout(timer);
    };
  }, inputs);
  return { data: result?.data, error: result?.error, pending: !result?.inputs.every((input, i) => input === inputs[i]) };
}

/** withoutStale drops the result of an earlier input. */
export const withoutStale = <T,>(preview: Preview<T>): Preview<T> => (preview.pending ? { pending: true } : preview);

function Layout({ of: { table, lines }, className }: { of: EffectLayout; className: string }) {
  const text = lines.length > 0 && <CodeText text={lines.join("\n")} />;
  if (!table) {
    return <p class={className}>{text}</p>;
  }
  const [header = [], ...rows] = table;
  return (
    <div class={className}>
      <table class="table wraps effect-rows">
        <thead>
          <tr>
            {header.map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, i) => (
            <tr key={i}>
              {row.map((cell, column) => (
                <td key={column} data-label={header[column]}>
                  <CodeText text={cell} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {text && <p>{text}</p>}
    </div>
  );
}

/** Effect shows one row as a sentence, and several as a table. Exceptions and the rows that a note summarizes are in a disclosure. */
export function Effect({ effect, narrow }: { effect: EffectJson; narrow?: boolean }) {
  const { brief, details } = arrangeEffect(effect, narrow);
  return (
    <>
      <Layout of={brief} className="effect" />
      {details && (
        <details class="small">
          <summary>Details of the effect</summary>
          <Layout of={details} className="effect-details" />
        </details>
      )}
    </>
  );
}

/** FailedBefore shows the warnings that a write would serve what has failed a guard or a rollout. They precede the effect. */
export const FailedBefore = ({ warnings }: { warnings: ProblemJson[] | undefined }) => (
  <>
    {failedBefore(warnings).map((warning) => (
      <p key={warning.message} class="note harm failed-before">
        <Icon name="back" />
        <b>
          <CodeText text={describeWarning(warning)} />
        </b>
      </p>
    ))}
  </>
);

/** The effect of a write that has not been sent yet, and the warnings of its dry run. */
interface Outcome {
  effect?: EffectJson;
  warningDetails?: ProblemJson[];
  offersAutoApply?: boolean;
  /** The keys of the flags that the write removes although they may be in use. */
  inUse?: string[];
}

/** PreviewedEffect shows the effect of a write that has not been sent yet, or why there is none. */
export function PreviewedEffect({ of: { data, error, pending }, narrow }: { of: Preview<Outcome | undefined>; narrow?: boolean }) {
  const mayScroll = (data?.effect?.rows?.length ?? 0) > 1;
  return (
    <div class="previewed" aria-live="polite" aria-busy={pending} tabIndex={mayScroll ? 0 : undefined}>
      <FailedBefore warnings={data?.warningDetails} />
      {data?.effect ? (
        <Effect effect={data.effect} narrow={narrow} />
      ) : (
        <p class="muted">
          {error ? `The effect cannot be computed. ${asSentence(error)}` : pending ? "Computing the effect…" : "The effect is not known."}
        </p>
      )}
    </div>
  );
}

/** effectOf returns the effect that a dry run reports. */
export const effectOf = ({ receipt, offersAutoApply, inUse = {} }: Written & Pick<FlagReceiptJson, "inUse">): Outcome =>
  receipt?.changed ? { ...receipt, offersAutoApply, inUse: Object.keys(inUse).sort() } : { effect: { summary: "Nothing changes." } };

/** namingFlags makes each row of a dry run's effect name its flag. */
export const namingFlags = ({ receipt, ...written }: Written): Written => ({
  ...written,
  receipt: receipt?.effect ? { ...receipt, effect: withFlagNames(receipt.effect) } : receipt,
});

/** shownEffect holds the result of a dry run. Its times are not compared, because those of a write that starts now keep advancing. */
function shownEffect(data: Outcome, load: () => Promise<Outcome>) {
  const targetsOf = (outcome?: Outcome) => outcome?.effect?.flags?.flatMap(({ key, through = [] }) => [`flag/${key}`, ...through]) ?? [];
  return new Shown<Omit<Preview<Outcome>, "pending">>(
    { data },
    {
      name: "the effect",
      read: () =>
        load().then(
          (current) => ({ data: current }),
          (e: unknown) => {
            if (isTransient(e)) {
              throw e;
            }
            return { error: errorText(e) };
          },
        ),
      essence: ({ data: { effect, warningDetails, inUse } = {}, error }) => [
        Boolean(error),
        effect?.rows?.map(({ flag, who, before, after }) => [flag, who, before, after]),
        effect?.stoppedRequests,
        failedBefore(warningDetails).length,
        inUse,
      ],
      events: (before, after) =>
        [...new Set([...targetsOf(before.data), ...targetsOf(after.data)])].map((target) => ({
          environment: currentEnv(),
          target,
          includeReleases: target.startsWith("flag/"),
        })),
    },
  );
}

/** ConfirmedEffect shows the result of load in a dialog, which repeats load before it acts. */
export function ConfirmedEffect({ load, inputs }: { load: () => Promise<Outcome>; inputs: unknown[] }) {
  const preview = usePreview(load, inputs);
  const { data } = withoutStale(preview);
  const shown = useMemo(() => data && shownEffect(data, load), [data]);
  useLayoutEffect(() => {
    if (shown) {
      shownEffects.add(shown);
      return () => shownEffects.delete(shown);
    }
  }, [shown]);
  return (
    <>
      <PreviewedEffect of={shown ? { ...shown.value, pending: false } : preview} />
      {preview.data?.offersAutoApply && <AutoApplyChoice />}
    </>
  );
}

/** WriteEffect shows the effect that a dry run reports. It repeats the dry run whenever one of the inputs changes. */
export function WriteEffect({ dryRun, inputs = [] }: { dryRun: () => Promise<Written>; inputs?: unknown[] }) {
  return <ConfirmedEffect load={async () => effectOf(await dryRun())} inputs={inputs} />;
}

/** moveEffectOf returns the effect of a dry run. An action that edits no flag and no override, such as the pause of a rollout, has none. */
export function moveEffectOf(written: Written) {
  const { changed, effect, items } = written.receipt ?? {};
  return changed && !effect && !items && !written.proposed
    ? { effect: { summary: "What users get does not change now." } }
    : effectOf(written);
}

/** MoveEffect shows the effect that a dry run reports. The confirm button never waits for it. */
export function MoveEffect({ dryRun, inputs = [] }: { dryRun: () => Promise<Written>; inputs?: unknown[] }) {
  return <ConfirmedEffect load={async () => moveEffectOf(await dryRun())} inputs={inputs} />;
}

/** EnvironmentEffects shows the effect of a write in each of the selected environments. */
export function EnvironmentEffects({ envs, dryRun }: { envs: string[]; dryRun: (env: string) => Promise<Written> }) {
  return envs.length === 0 ? (
    <p class="previewed muted">Select an environment to see the effect.</p>
  ) : (
    <div class="environment-effects">
      {envs.map((env) => (
        <div key={env}>
          <span class="muted">In {env}:</span>
          <WriteEffect dryRun={() => dryRun(env)} />
        </div>
      ))}
    </div>
  );
}
