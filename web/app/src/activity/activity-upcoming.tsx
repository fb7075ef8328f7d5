// The upcoming changes of Activity: the next steps of rollouts, the next runs of schedules, and scheduled change requests.
import type { ComponentChildren } from "preact";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { screen } from "../shared/address";
import { capitalized } from "../shared/format";
import { usePaged } from "../parts/paged";
import { allPlannedChanges, needsAttention, Outlook } from "../flags/planned-labels";
import type { PlannedChange } from "../flags/planned";
import { percent } from "../shared/served";
import { ActionButton } from "../parts/act";
import { actorName, formatSpan, CodeText, Estimate } from "../parts/basics";
import { confirmScheduleAction } from "../flags/planned-actions";
import { reviews, rollouts } from "../server/store";
import { confirmMove } from "../rollouts/rollout-actions";

interface Entry {
  id: string;
  /** The flag, or the title of a change request. */
  name: string;
  href: string;
  at: string;
  what: ComponentChildren;
  about: ComponentChildren;
  plan?: PlannedChange;
  /** Its time is not known, because a freeze has stopped the clock of the rollout. */
  isFrozen?: boolean;
  pause?: { verb: "rollout.pause" | "schedule.pause"; run: () => void };
}

function until(at: string): string {
  const left = (Date.parse(at) - Date.now()) / 1000;
  return `in ${formatSpan(left)}${left > 3600 && left < 86_400 && left % 3600 >= 60 ? ` ${formatSpan(left % 3600)}` : ""}`;
}

function upcomingChanges(env: string, running: RolloutJson[]): Entry[] {
  const steps = running
    .filter((r) => r.phase !== "paused" && r.holdEnd)
    .map((r): Entry => {
      const next = r.steps?.slice((r.step ?? 0) + 1).find((s) => s.weight !== r.weight);
      const share = Number(next?.weight ?? 100);
      return {
        id: `next-${r.id}`,
        name: r.flag ?? "",
        href: screen({ flag: r.flag }),
        at: r.holdEnd ?? "",
        isFrozen: Boolean(r.freeze),
        what: (
          <>
            From {percent(Number(r.weight ?? 0))} to <b>{share >= 100 ? "all users" : percent(share)}</b>
          </>
        ),
        about:
          (r.freeze ? "After the unfreeze and the rest of its wait" : until(r.holdEnd ?? "")) +
          (r.metrics?.some((m) => !m.dryRun) ? ", if its metrics pass" : ""),
        pause: { verb: "rollout.pause", run: () => confirmMove(r, "pause", () => undefined) },
      };
    });
  const planned = allPlannedChanges(env)
    .filter((plan) => plan.at)
    .map((plan): Entry => {
      const { at = "", review, schedules: [first] = [] } = plan;
      const origin = first ? "by a schedule" : `proposed by ${actorName(reviews.value.find((c) => c.id === review)?.author)}`;
      const pause = () => confirmScheduleAction("Pause", { env, flag: { key: first?.flag } }, plan);
      return {
        id: plan.causes.join(),
        name: first?.flag ?? plan.what,
        href: screen(first ? { flag: first.flag } : { review }),
        at,
        what: <b>{first ? <CodeText text={plan.what} /> : "The request is applied"}</b>,
        about: plan.obstacle || plan.isFrozen ? capitalized(origin) : `${until(at)}, ${origin}`,
        plan,
        pause: first?.status === "waiting" ? { verb: "schedule.pause", run: pause } : undefined,
      };
    });
  return [...steps, ...planned].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

export function Upcoming({ env }: { env: string }) {
  const entries = upcomingChanges(env, rollouts.value.get(env) ?? []);
  const { shown, showMore } = usePaged(entries, 8);
  return (
    <aside class="panel stack start" aria-labelledby="upcoming">
      <h2 id="upcoming">Upcoming</h2>
      {entries.length === 0 && rollouts.value.has(env) && <p class="muted">No changes are scheduled.</p>}
      <ol class="timeline upcoming">
        {shown.map((e) => (
          <li key={e.id}>
            {e.isFrozen ? <span class="muted">Frozen</span> : <Estimate at={Date.parse(e.at)} />}
            <div>
              <a href={e.href}>{e.name}</a>
              <p>{e.what}</p>
              <p class="small muted">
                {e.about} {e.plan && needsAttention(e.plan) && <Outlook of={e.plan} />}
              </p>
            </div>
            {e.pause && (
              <ActionButton verb={e.pause.verb} env={env} class="btn quiet" label={`Pause ${e.name}`} onClick={e.pause.run}>
                Pause
              </ActionButton>
            )}
          </li>
        ))}
      </ol>
      {showMore}
    </aside>
  );
}
