// Guarded writes: writes that hoist watches for a while, and reverts if a metric fails.
import { api } from "../server/api";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { GuardJson } from "../api/hoist/v1/guard_pb";
import { screen } from "../shared/address";
import { policyOf } from "../reviews/inbox";
import { ActionButton } from "../parts/act";
import { actorName, Fact, Icon, When } from "../parts/basics";
import { CodeBlock } from "../parts/copy";
import { openDialog, toast } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { usePaged } from "../parts/paged";
import { missingRole } from "../shared/permissions";
import { usePolled } from "../server/polled";
import { samePerson } from "../shared/review-status";
import { shownGuard } from "../shared/shown-objects";
import { latestRevision, self } from "../server/store";
import { nextAction, unresolvedGuards } from "./unresolved-guards";
import { write } from "../server/write";

const outcomeLabels: Record<string, string> = {
  running: "Watching",
  passed: "Passed",
  reverted: "Reverted",
  unverified: "Unverified",
  "failing-and-live": "Failing and still live",
};

const isRunning = (g: GuardJson) => g.outcome === "running";

/** isCritical reports whether users still get a write that has failed. No other outcome is shown as an alarm. */
export const isCritical = (g: GuardJson) => g.outcome === "failing-and-live";

export const guardOutcome = (g: GuardJson) => outcomeLabels[g.outcome ?? ""] ?? "Ended";

const outcomeIcon = (g: GuardJson) =>
  isRunning(g) ? "clock" : g.outcome === "passed" ? "check" : g.outcome === "reverted" ? "back" : "warn";

/** guardSubject names the first objects that a guarded write changed. */
export function guardSubject({ objects = [], objectCount = 0 }: GuardJson): string {
  const named = objects.slice(0, 2).map((o) => o.replace(/^flag\//, "").replace("/", " "));
  return `${named.join(", ")}${objectCount > named.length ? ` and ${objectCount - named.length} more` : ""}`;
}

export function CancelGuard({ guard: g, quiet }: { guard: GuardJson; quiet?: boolean }) {
  const cancel = () =>
    openDialog({
      title: `Cancel the guard of ${guardSubject(g)}?`,
      text: "The change stays in effect, and is no longer reverted if a metric fails.",
      field: { label: "Reason" },
      action: "Stop watching",
      shows: [shownGuard(g)],
      act: async (comment) => {
        await write("GuardService/Cancel", { id: g.id, write: { comment } });
        toast.value = { text: "The guard is cancelled. The change stays." };
      },
    });
  return isRunning(g) ? (
    <ActionButton
      verb="guard.cancel"
      env={g.environment}
      class={quiet ? "btn quiet" : "btn"}
      label={`Cancel guard ${g.id}`}
      onClick={cancel}
    >
      Cancel guard
    </ActionButton>
  ) : null;
}

/** needsOtherApprover reports whether the two-person rule keeps the caller from accepting a write. It is a hint: the server decides. */
function needsOtherApprover(g: GuardJson): boolean {
  const policy = policyOf(g.environment);
  const isReviewed = Boolean(policy?.protected && policy.requiredApprovals);
  return isReviewed && (Boolean(missingRole("change.approve", g.environment)) || samePerson(g.author, self.value?.actor));
}

/** ResolveGuard offers the next step of a guard if that is a button. The guard's own screen can also accept the change instead. */
export function ResolveGuard({ guard: g, onOwnScreen }: { guard: GuardJson; onOwnScreen?: boolean }) {
  const measure = () =>
    openDialog({
      title: `Measure the change of ${guardSubject(g)} again?`,
      text: "The guard runs again for the same duration. If a metric fails, the change is reverted.",
      field: { label: "Reason" },
      action: "Start measuring",
      shows: [shownGuard(g)],
      act: async (comment) => {
        await write("GuardService/Measure", { id: g.id, write: { comment } });
        toast.value = { text: "The guard is running again." };
      },
    });
  const accept = () =>
    openDialog({
      title: `Accept the change of ${guardSubject(g)}?`,
      text: "The change stays in effect without having passed its guard.",
      field: { label: "Reason" },
      action: "Accept change",
      shows: [shownGuard(g)],
      act: async (comment) => {
        await write("GuardService/Accept", { id: g.id, write: { comment } });
        toast.value = { text: "The change is accepted." };
      },
    });
  const action = nextAction(g);
  const style = onOwnScreen ? "btn primary" : "btn";
  return action === "measure" || action === "accept" || (action && onOwnScreen) ? (
    <div class="btns">
      {action === "measure" && (
        <ActionButton verb="guard.measure" env={g.environment} class={style} onClick={measure}>
          Measure again
        </ActionButton>
      )}
      {(action === "accept" || onOwnScreen) &&
        (needsOtherApprover(g) ? (
          <span class="small">An approver other than the author can accept it.</span>
        ) : (
          <ActionButton verb="guard.accept" env={g.environment} class={action === "accept" ? style : "btn quiet"} onClick={accept}>
            Accept
          </ActionButton>
        ))}
    </div>
  ) : null;
}

/** NextStep states the step that the server recommends, with its command unless ResolveGuard has a button for it. */
export function NextStep({ guard: g }: { guard: GuardJson }) {
  switch (nextAction(g)) {
    case "command":
      return (
        <div class="stack">
          <p>Next, {g.nextPurpose}:</p>
          <CodeBlock text={g.nextCommand ?? ""} label="the command" />
        </div>
      );
    case "measure":
      return g.nextPurpose?.startsWith("when ") ? <p>Measure it again {g.nextPurpose}.</p> : null;
    default:
      return null;
  }
}

/** GuardResult shows the outcome of a guard with its reason, and links to the guard's screen. */
export function GuardResult({ id }: { id: string }) {
  const { known: g, error } = usePolled(async () => (await api.read("GuardService/Get", { id })).guard, id, {
    intervalMs: 5000,
    version: Number(latestRevision.value),
  });
  return (
    <Fact icon={g ? outcomeIcon(g) : error ? "warn" : "clock"}>
      {g ? (
        <>
          <span class={isCritical(g) ? "killed" : undefined}>Guard: {guardOutcome(g)}.</span> {g.summary}
        </>
      ) : (
        error && `Could not load the guard: ${error}`
      )}{" "}
      <a href={screen({ guard: id })}>View its metrics</a>
    </Fact>
  );
}

/** useGuards polls slowly, because the list can be long. A new revision polls at once. */
const useGuards = (env: string) =>
  usePolled(async () => (await api.read("GuardService/List", { environment: env })).guards ?? [], env, {
    intervalMs: 5000,
    version: Number(latestRevision.value),
  });

export function GuardedChanges({ env }: { env: string }) {
  const { known = [], error } = useGuards(env);
  const ended = usePaged(
    known.filter((g) => !isRunning(g)),
    5,
  );
  return known.length === 0 && !error ? null : (
    <section class="stack" aria-labelledby="guarded">
      <h2 id="guarded">Guarded writes</h2>
      <ErrorMessage text={error && `Could not load the guarded writes: ${error}`} />
      <table class="table wraps rollout-table" hidden={known.length === 0}>
        <thead>
          <tr>
            <th scope="col">Change</th>
            <th scope="col">Status</th>
            <th scope="col">Details</th>
            <th scope="col" class="who">
              Started
            </th>
            <td />
          </tr>
        </thead>
        <tbody>
          {[...known.filter(isRunning), ...ended.shown].map((g) => (
            <tr key={g.id}>
              <th scope="row">
                <a href={screen({ guard: g.id })}>{guardSubject(g)}</a>
              </th>
              <td class={isCritical(g) ? "killed" : undefined}>{guardOutcome(g)}</td>
              <td class="muted">{g.summary}</td>
              <td class="who">
                <When at={g.startedAt} /> <span class="muted">{actorName(g.author)}</span>
              </td>
              <td class="num">
                <CancelGuard guard={g} quiet />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {ended.showMore}
    </section>
  );
}

/** FlagGuards shows the running and the unresolved guards of a flag, and for a day the newest guard if it has reverted its write. */
export function FlagGuards({ env, state }: { env: string; state: FlagStateJson }) {
  const { known = [], error } = useGuards(env);
  const names = [`flag/${state.flag?.key}`, `config/${state.flag?.key}`];
  // A guard names only the first objects of a large write, so the revisions are compared too.
  const own = known.filter(
    (g) =>
      g.objects?.some((o) => names.includes(o)) ||
      g.writeRevision === state.revision ||
      (g.status === "REVERTED" && g.endRevision === state.revision),
  );
  const unresolved = unresolvedGuards(known);
  const isRecentRevert = (g: GuardJson) => g.status === "REVERTED" && Date.now() - Date.parse(g.endedAt ?? "") < 86_400_000;
  const shown = own.filter((g, i) => isRunning(g) || unresolved.includes(g) || (i === 0 && isRecentRevert(g)));
  return (
    <>
      <ErrorMessage text={error && `Could not check whether a change of this flag is guarded: ${error}`} />
      {shown.map((g) => (
        <div key={g.id} class={isCritical(g) ? "note harm guard-note" : "note guard-note"}>
          <Icon name={outcomeIcon(g)} />
          <div>
            <b>
              Guarded write by {actorName(g.author)} at <When at={g.startedAt} />.
            </b>{" "}
            {g.summary} <a href={screen({ guard: g.id })}>View its metrics</a>
            <NextStep guard={g} />
          </div>
          <CancelGuard guard={g} />
          <ResolveGuard guard={g} />
        </div>
      ))}
    </>
  );
}
