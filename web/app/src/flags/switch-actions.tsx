// The kill and unkill dialogs that all screens use.
import { signal } from "@preact/signals";
import type { ProblemJson, ReceiptJson } from "../api/hoist/v1/common_pb";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { counted } from "../shared/format";
import { actorName, Fact, Icon, When } from "../parts/basics";
import { causeText, openDialog, toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { PagedNames } from "../parts/paged";
import { EndedStops } from "../parts/ended-stops";
import { ResumeChoice } from "./resume-choice";
import { allPlannedChanges, plannedChangesOf, PlannedList } from "./planned-labels";
import { asSentence, describeWarning, warningsOf } from "../server/problems";
import { actionLabel, endsStop, riskOf } from "../shared/risk";
import { namingFlags, WriteEffect } from "../parts/effect";
import { useTimeline } from "./timeline";
import { shownFlags } from "../shared/shown-objects";
import { cacheFlag, flags, staleSeconds, sessionEnded } from "../server/store";
import { dryRun, isProtected, reportWrite, write } from "../server/write";
import { missingRole } from "../shared/permissions";
import { ActionButton } from "../parts/act";
import { api, ApiError } from "../server/api";
import { without } from "./draft";
import { useLoaded } from "../server/loaded";

/** Write identifies a write whose delivery is followed. keys are the flags that it changed. */
export interface Write {
  env: string;
  epoch: string;
  revision: string;
  keys: string[];
}

/** The last kill that was made in this tab. KillBanner shows it. */
export const lastKill = signal<Write | undefined>(undefined);

/** trackKill reports a kill to the user, with its delivery progress. */
export function trackKill(env: string, keys: string[], receipt: ReceiptJson | undefined): void {
  lastKill.value = { env, keys, epoch: receipt?.epoch ?? "", revision: receipt?.revision ?? "" };
}

/** KilledBy says who killed a flag, when and why. */
export function KilledBy({ kill: { by, at, reason } }: { kill: NonNullable<FlagStateJson["exposures"]>[number] }) {
  return (
    <>
      Killed by {actorName(by)} at <When at={at} />
      {reason ? (
        <>
          : “<bdi>{reason}</bdi>”
        </>
      ) : (
        "."
      )}
    </>
  );
}

/** DuringKill lists the planned changes of the flags that are about to be killed. */
function DuringKill({ env, keys }: { env: string; keys: string[] }) {
  const changes = keys.flatMap((key) => plannedChangesOf(env, key)).filter((change) => !change.obstacle && !change.target);
  return changes.length === 0 ? null : (
    <>
      <p class="small">The kill holds each of these plans that would give the feature to more users, until someone resumes it.</p>
      <PlannedList changes={changes} withOutlook={false} />
    </>
  );
}

/** describeFailedKill begins with the outcome. It states "Not killed" only if the servers have rejected every attempt. */
function describeFailedKill(e: unknown): string {
  const cause = asSentence(causeText(e));
  return e instanceof ApiError && !e.mayHaveApplied ? `Not killed. ${cause}` : `Possibly not killed. ${cause} It is safe to kill again.`;
}

/** selectionOf returns the part of a request that names the flags. Only a write of one flag returns its state. */
const selectionOf = (env: string, keys: string[]) => ({ environment: env, ...(keys.length === 1 ? { key: keys[0] } : { keys }) });

const subjectOf = (keys: string[]) => (keys.length === 1 ? keys.join() : counted(keys.length, "flag"));

/** isKillable reports whether a list offers to kill a flag. */
export const isKillable = (flag: FlagJson | undefined): boolean => Boolean(flag && !flag.archived && flag.kind !== "config");

/** SelectedFlags names the flags of a write that has several. */
const SelectedFlags = ({ keys }: { keys: string[] }) =>
  keys.length > 1 ? (
    <p class="key-list">
      This is one write: <PagedNames names={keys} pageSize={10} />
    </p>
  ) : null;

/** describeSkipped names the flags that a kill skips, grouped by the server's reasons. It returns "" if there are none. */
function describeSkipped(skipped: Record<string, string> = {}): string {
  const keysWith = (reason: string) => Object.keys(skipped).filter((key) => skipped[key] === reason);
  const groups = [...new Set(Object.values(skipped))].map((reason) => `${keysWith(reason).sort().join(", ")} (${reason})`);
  return groups.length > 0 ? `Not killed: ${groups.sort().join("; ")}.` : "";
}

/** kill kills all of the flags that can be killed in one write. It never waits for the effect, and works without it. */
export function kill(env: string, keys: string[], done?: () => void): void {
  const isBulk = keys.length > 1;
  const request = { ...selectionOf(env, keys), skipUnkillable: isBulk || undefined };
  const skipped = signal<Record<string, string>>({});
  const killable = () => without(keys, Object.keys(skipped.value));
  const preview = async () => {
    const written = await dryRun("FlagService/Kill", request);
    skipped.value = written.skipped ?? {};
    return isBulk ? namingFlags(written) : written;
  };
  openDialog({
    title: `Kill ${subjectOf(keys)}?`,
    effect: () => (
      <>
        {killable().length < keys.length && (
          <p class="note loud">
            <Icon name="warn" />
            <span>{describeSkipped(skipped.value)}</span>
          </p>
        )}
        {!staleSeconds.value && <WriteEffect dryRun={preview} />}
      </>
    ),
    get text() {
      return staleSeconds.value
        ? "This server cannot reach enough other servers, so the kill may fail."
        : `This takes effect in ${env} immediately, and needs no approval. It aborts ${isBulk ? "each" : "the"} flag's rollouts and holds its planned raises.`;
    },
    more: () => (
      <>
        <SelectedFlags keys={killable()} />
        <DuringKill env={env} keys={keys} />
      </>
    ),
    field: { label: "Reason" },
    action: "Kill now",
    icon: "stop",
    danger: true,
    slowText: "Not killed yet: the servers have not confirmed the kill. Still trying.",
    describeFailure: describeFailedKill,
    shows: "stop",
    act: async (reason) => {
      const killed = await write("FlagService/Kill", { ...request, reason, write: { comment: reason } });
      cacheFlag(env, killed.state);
      trackKill(env, killed.keys ?? keys, killed.receipt);
      if (killed.skipped) {
        toast.value = { harm: true, text: describeSkipped(killed.skipped) };
      } else if (sessionEnded.value) {
        toast.value = { text: `Killed in ${env}.` }; // the sign-in page hides the result
      }
      done?.();
    },
  });
}

/** editedDuringKill returns the state of a killed flag if its definition is newer than its kill. */
export function editedDuringKill(env: string, key: string): FlagStateJson | undefined {
  const state = flags.value.get(env)?.get(key);
  const killedAt = state?.exposures?.find((x) => x.owner === "kill")?.revision;
  return killedAt && Number(state.revision) > Number(killedAt) ? state : undefined;
}

/** PlannedAfterUnkill lists the planned changes. The kill itself may be what blocks a request; the server's timeline then includes it. */
function PlannedAfterUnkill({ env, state }: { env: string; state: FlagStateJson }) {
  const timeline = useTimeline(env, state);
  const upcoming = new Set(timeline.data?.upcoming?.map((change) => change.cause));
  const changes = plannedChangesOf(env, state.flag?.key ?? "").map((c) =>
    c.review && upcoming.has(c.causes[0]) ? { ...c, obstacle: undefined } : c,
  );
  return timeline.data || changes.length === 0 ? <PlannedList changes={changes} /> : <LoadState of={timeline} what="the planned changes" />;
}

/** AbortedRollouts says that the unkill restarts no rollout, if the kill of one of the flags has aborted any. */
function AbortedRollouts({ env, keys }: { env: string; keys: string[] }) {
  const flag = keys.length === 1 ? keys[0] : undefined;
  const loaded = useLoaded(() => api.read("RolloutService/List", { environment: env, flag }), `${env}/${keys.join()}`);
  if (loaded.error) {
    return <LoadState of={loaded} what="the earlier rollouts" />;
  }
  const hasAborted = loaded.data?.rollouts?.some(({ flag: key = "", phase, revision }) => {
    const kill = flags.value
      .get(env)
      ?.get(key)
      ?.exposures?.find((x) => x.owner === "kill");
    return keys.includes(key) && phase === "aborted" && Number(revision) >= Number(kill?.revision);
  });
  return hasAborted ? <p class="small muted">A rollout that the kill aborted does not restart.</p> : null;
}

/** AfterUnkill shows how users will not return to what they had: an edit during the kill, and the fate of each planned change. */
export function AfterUnkill({ env, flag }: { env: string; flag: string }) {
  const state = flags.value.get(env)?.get(flag);
  const edited = editedDuringKill(env, flag);
  const risk = riskOf({ status: "off" }, edited?.flag ?? {});
  return (
    <>
      {edited && (
        <p class="note loud">
          <Icon name="warn" />
          <span>
            The flag was changed during the kill, at <When at={edited.updatedAt} />. {risk && <b>The unkill will {risk.toLowerCase()}.</b>}
          </span>
        </p>
      )}
      {state && <PlannedAfterUnkill env={env} state={state} />}
      <AbortedRollouts env={env} keys={[flag]} />
    </>
  );
}

/** AfterBulkUnkill is AfterUnkill for several flags. Of their planned changes, it lists those that are held. */
function AfterBulkUnkill({ env, keys, severalKills }: { env: string; keys: string[]; severalKills: ProblemJson[] }) {
  const edited = keys.filter((key) => editedDuringKill(env, key));
  const held = allPlannedChanges(env).filter((plan) => plan.heldBy && plan.flags.some((key) => keys.includes(key)));
  return (
    <>
      <SelectedFlags keys={keys} />
      {severalKills.length > 0 && (
        <ul class="facts">
          {severalKills.map((warning) => (
            <Fact key={warning.message} icon="warn">
              {describeWarning(warning)}
            </Fact>
          ))}
        </ul>
      )}
      {edited.length > 0 && (
        <p class="note loud">
          <Icon name="warn" />
          <span>
            Changed during the kill: <PagedNames names={edited} pageSize={10} />
          </span>
        </p>
      )}
      <PlannedList changes={held} withFlags />
      <AbortedRollouts env={env} keys={keys} />
    </>
  );
}

/** unkillVerb returns the permission that an unkill needs from the caller, who may be able only to propose it. */
export const unkillVerb = (env: string) => (missingRole("flag.unkill", env) ? "flag.put" : "flag.unkill");

/** unkill ends the kills of the flags in one write or one change request. */
export function unkill(env: string, keys: string[], done?: () => void): void {
  const [request, subject, isBulk] = [selectionOf(env, keys), subjectOf(keys), keys.length > 1];
  const needsOperator = unkillVerb(env) === "flag.put";
  const proposes = needsOperator || isProtected(env);
  const proposal = { title: `Unkill ${subject}`, always: needsOperator };
  const warnings = signal<ProblemJson[]>([]);
  const resumes = signal(false);
  const hasHeldPlan = () =>
    resumes.value || warnings.value.some((w) => w.code === "held") || keys.some((key) => plannedChangesOf(env, key).some((c) => c.heldBy));
  const preview = async () => {
    const written = await write("FlagService/Unkill", { ...request, resume: resumes.value, write: { dryRun: true } }, proposal);
    warnings.value = warningsOf(written.receipt);
    return isBulk ? namingFlags(written) : written;
  };
  const severalKills = () => warnings.value.filter((w) => w.code === "several-kills");
  const risk = () => keys.map((key) => riskOf({ status: "off" }, editedDuringKill(env, key)?.flag ?? {}, warnings.value)).find(Boolean);
  openDialog({
    title: `Unkill ${subject}?`,
    effect: () => <WriteEffect dryRun={preview} inputs={[resumes.value, ...keys.map((key) => flags.value.get(env)?.get(key)?.revision)]} />,
    text: proposes
      ? `This opens a change request. ${isBulk ? "The flags stay" : "The flag stays"} killed in ${env} until ${needsOperator ? "an operator has approved it" : "the request is approved and applied"}.`
      : `This takes effect in ${env} immediately.`,
    more: () => (
      <>
        {isBulk ? <AfterBulkUnkill env={env} keys={keys} severalKills={severalKills()} /> : <AfterUnkill env={env} flag={subject} />}
        <EndedStops warnings={warnings.value} />
        {hasHeldPlan() && <ResumeChoice value={resumes.value} change={(value) => (resumes.value = value)} warnings={warnings.value} />}
      </>
    ),
    field: { label: "Reason" },
    get action() {
      return actionLabel("Unkill", risk(), proposes);
    },
    get risky() {
      return Boolean(risk());
    },
    shows: [shownFlags(env, keys)],
    act: async (comment) => {
      const confirmed = severalKills().length > 0 || warnings.value.some(endsStop);
      const resume = resumes.value;
      const { state, receipt } = await write("FlagService/Unkill", { ...request, resume, write: { comment, confirmed } }, proposal);
      cacheFlag(env, state);
      reportWrite(receipt, `${subject} ${isBulk ? "are" : "is"} unkilled in ${env}.`);
      done?.();
    },
  });
}

/** UnkillButton lets an operator unkill a flag, and an editor propose that. In a row of a list, its accessible name has the key. */
export function UnkillButton({ env, flag = {}, inRow }: { env: string; flag?: FlagJson; inRow?: boolean }) {
  const { key = "" } = flag;
  const verb = unkillVerb(env);
  return (
    <ActionButton
      verb={verb}
      env={env}
      of={flag}
      class={inRow ? "btn quiet" : "btn"}
      label={inRow ? `Unkill ${key}` : undefined}
      onClick={() => unkill(env, [key])}
    >
      {verb === "flag.put" && !inRow ? "Propose unkill" : "Unkill"}
    </ActionButton>
  );
}
