// The switch that turns targeting on and off, and its confirmation.
import { api, ApiError } from "../api";
import type { FlagJson, FlagStateJson, UpcomingChangeJson } from "../api/hoist/v1/flag_pb";
import { draftOf, keepDraft } from "../draft";
import type { FlagEditor } from "../flag-editor";
import { dependentsOf } from "../flag-edits";
import { useLoaded } from "../loaded";
import { formatInstant } from "../local-time";
import { CodeText, Icon, Variant } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { whyNotAllowed } from "../permissions";
import { applyOverrides } from "../served";
import { activeSchedulesOf, cacheFlag, environment, flags, refresh } from "../store";
import { isProtected, reportWrite, write } from "../write";
import { Impact, useImpact } from "./impact";
import { describeServe } from "./rules";

const maxNamed = 20;

/** Consequences shows the impact preview, the dependent flags, and what the switch does not include. */
function Consequences({ env, flag }: { env: string; flag: FlagJson }) {
  const key = flag.key ?? "";
  const impact = useImpact(env, { flag }, true);
  const dependents = dependentsOf(
    key,
    [...(flags.value.get(env)?.values() ?? [])].flatMap((f) => f.flag ?? []),
  );
  return (
    <>
      {flag.enabled && <p>{describeServe(flag.default, flag.rules?.length ? "Users who match no rule" : "All users")}</p>}
      {impact && <Impact flag={flag} answer={impact} />}
      {dependents.length > 0 && (
        <p class={flag.enabled ? "note" : "note harm"}>
          <Icon name="link" />
          <span>
            <b>{dependents.length === 1 ? "1 flag depends" : `${dependents.length} flags depend`} on this flag:</b>{" "}
            {dependents.slice(0, maxNamed).join(", ")}
            {dependents.length > maxNamed && ` and ${dependents.length - maxNamed} more`}.{" "}
            {!flag.enabled && "A flag whose prerequisite is off serves its own off variant. "}The preview does not count those changes.
          </span>
        </p>
      )}
      {draftOf(env, key) && <p class="small muted">Your unsaved changes are not included. They stay in the draft.</p>}
    </>
  );
}

/** isSwitchedOn returns the position of the switch, which a schedule can hold against the definition. */
const isSwitchedOn = (env: string, flag: FlagJson = {}) => Boolean(applyOverrides(flag, [], activeSchedulesOf(env, flag.key)).enabled);

function confirmToggle({ env, state: opened }: FlagEditor): void {
  const { key = "", off } = opened.flag ?? {};
  const was = isSwitchedOn(env, opened.flag);
  const [enabled, word] = [!was, was ? "off" : "on"];
  const shown = () => flags.value.get(env)?.get(key) ?? opened; // the dialog follows concurrent saves
  openDialog({
    title: `Turn targeting ${word} for ${key}?`,
    text: (
      <>
        {enabled ? (
          `The rules apply in ${env}.`
        ) : (
          <>
            All users in {env} get <Variant name={off} />. The rules are kept.
          </>
        )}
        {isProtected(env) && (enabled ? " This needs approval." : " This needs approval; Kill does not.")}
      </>
    ),
    field: { label: "Reason" },
    more: () => <Consequences env={env} flag={{ ...shown().flag, enabled }} />,
    action: isProtected(env) ? "Propose" : `Turn ${word}`,
    act: async (comment) => {
      const expectedRevision = shown().revision;
      const send = write(
        "FlagService/SetEnabled",
        { environment: env, key, enabled, write: { expectedRevision, comment } },
        `${key}: turn targeting ${word}`,
      );
      const { state, receipt } = await send.catch(async (e: unknown) => {
        if (e instanceof ApiError && e.code === "CONFLICT") {
          await refresh(env, key);
        }
        throw shown().revision === expectedRevision
          ? e
          : new Error("Another user has just changed this flag. Check the preview, then confirm again.");
      });
      const draft = draftOf(env, key);
      if (draft && state && !receipt?.changeId && draft.base.revision === expectedRevision) {
        keepDraft(env, key, { ...draft, flag: { ...draft.flag, enabled: state.flag?.enabled }, base: state });
      }
      cacheFlag(env, state);
      reportWrite(receipt, `Targeting of ${key} is ${word} in ${env}.`);
    },
  });
}

/** The number of upcoming changes in the status. */
const maxUpcoming = 3;

function describeUpcoming({ at, zone, cause = "", causeFlag, cron, condition, serves }: UpcomingChangeJson): string {
  const when = at ? `From ${cause.startsWith("rollout/") ? "about " : ""}${formatInstant(at, zone)}` : `Later, ${condition}`;
  const source = cause.replace("change/", "change request/").replace("/", " ") + (causeFlag ? ` of ${causeFlag}` : "");
  return `${when}${cause === "kill" ? "" : ` (${cron ? "recurring " : ""}${source})`}: ${serves}`;
}

/** Status shows what the flag serves now and later, from the server's timeline. */
function Status({ env, state }: { env: string; state: FlagStateJson }) {
  const key = state.flag?.key ?? "";
  const { data, error } = useLoaded(
    () => api.read("FlagService/Get", { environment: env, key }),
    `${env} ${key}`,
    `${environment.value?.revision} ${state.revision} ${state.status}`,
  );
  const { serves = "\u00a0", upcoming = [], partial } = data?.timeline ?? {};
  const prefix = { killed: "The flag is killed. ", archived: "The flag is archived. " }[state.status ?? ""] ?? "";
  return (
    <>
      <p>
        <CodeText text={error ? `The status could not be loaded: ${error}` : prefix + serves} />
      </p>
      {upcoming.slice(0, maxUpcoming).map((u, i) => (
        <p key={i} class="small muted">
          <CodeText text={describeUpcoming(u)} />
        </p>
      ))}
      {(upcoming.length > maxUpcoming || partial) && <p class="small muted">Further changes may follow.</p>}
    </>
  );
}

export function TargetingToggle({ editor }: { editor: FlagEditor }) {
  const { env, state, flag, readOnly, change } = editor;
  const enabled = isSwitchedOn(env, state.flag);
  const denied = whyNotAllowed(enabled ? "flag.disable" : "flag.enable", env, state.flag);
  return (
    <section class="toggle" aria-labelledby="targeting">
      <button
        class="switch"
        type="button"
        role="switch"
        aria-label="Targeting"
        aria-checked={enabled}
        aria-disabled={Boolean(denied)}
        title={denied}
        onClick={() => (denied ? (toast.value = { harm: true, text: denied }) : confirmToggle(editor))}
      />
      <div>
        <h2 id="targeting">Targeting is {enabled ? "on" : "off"}</h2>
        <Status env={env} state={state} />
      </div>
      <label class="inline small muted">
        Off variant
        <select disabled={Boolean(readOnly)} value={flag.off ?? ""} onChange={(e) => change({ off: e.currentTarget.value || undefined })}>
          {flag.variants?.map((v) => (
            <option key={v.key}>{v.key}</option>
          ))}
          <option value="">default in code</option>
        </select>
      </label>
      <p class="small muted">In an emergency use Kill. It needs no approval, and also stops rollouts and schedules.</p>
    </section>
  );
}
