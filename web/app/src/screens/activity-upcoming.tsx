// The upcoming changes of Activity: the next steps of rollouts, the next runs of schedules, and scheduled change requests.
import type { ComponentChildren } from "preact";
import { api } from "../api";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { screen } from "../address";
import { useLoaded } from "../loaded";
import { usePaged } from "../parts/paged";
import { percent } from "../served";
import { ActionButton } from "../parts/act";
import { actorName, formatSpan } from "../parts/basics";
import { Estimate } from "../parts/estimate";
import { errorText, toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { reviewStatus } from "../review-status";
import { environment, reviews, rollouts } from "../store";
import { reportWrite, write } from "../write";
import { describeSchedule } from "../planned";
import { confirmMove } from "./rollout-actions";

interface Entry {
  id: string;
  /** The flag, or the title of a change request. */
  name: string;
  href: string;
  at: string;
  what: ComponentChildren;
  about: ComponentChildren;
  pause?: { verb: "rollout.pause" | "schedule.pause"; run: () => void };
}

function until(at: string): string {
  const left = (Date.parse(at) - Date.now()) / 1000;
  return `in ${formatSpan(left)}${left > 3600 && left < 86_400 && left % 3600 >= 60 ? ` ${formatSpan(left % 3600)}` : ""}`;
}

function upcomingChanges(env: string, running: RolloutJson[], plans: ScheduleJson[], then: () => void): Entry[] {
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
        what: (
          <>
            From {percent(Number(r.weight ?? 0))} to <b>{share >= 100 ? "all users" : percent(share)}</b>
          </>
        ),
        about: until(r.holdEnd ?? "") + (r.metrics?.some((m) => !m.dryRun) ? ", if its metrics pass" : ""),
        pause: { verb: "rollout.pause", run: () => confirmMove(r, "pause", () => undefined) },
      };
    });
  const planned = plans
    .filter((s) => s.status === "waiting" && (s.next ?? s.start) && !(s.end && s.next === s.end))
    .map((s): Entry => {
      const at = s.next ?? s.start ?? "";
      const pause = async () => {
        try {
          const { receipt } = await write("ScheduleService/Pause", { environment: env, id: s.id }, `${s.flag}: pause a schedule`);
          reportWrite(receipt, `${s.flag}: schedule paused.`);
          then();
        } catch (e) {
          toast.value = { text: errorText(e), harm: true };
        }
      };
      return {
        id: `plan-${s.id}`,
        name: s.flag ?? "",
        href: screen({ flag: s.flag }),
        at,
        what: <b>{describeSchedule(s)}</b>,
        about: `${until(at)}, by a schedule`,
        // Pausing one schedule of a group could stop its end but not its start. The flag's timeline pauses the whole group.
        pause: s.metadata?.group ? undefined : { verb: "schedule.pause", run: () => void pause() },
      };
    });
  const requests = reviews.value
    .filter((c) => c.environment === env && c.status === "SCHEDULED")
    .map(({ id, title = "", scheduledAt: at = "", ...c }): Entry => {
      const what = <b>{reviewStatus(c) === "Scheduled" ? "The request is applied" : reviewStatus(c)}</b>;
      return {
        id: `request-${id}`,
        name: title,
        href: screen({ review: id }),
        at,
        what,
        about: `${until(at)}, proposed by ${actorName(c.author)}`,
      };
    });
  return [...steps, ...planned, ...requests].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

export function Upcoming({ env }: { env: string }) {
  const schedules = useLoaded(
    async () => (await api.read("ScheduleService/List", { environment: env })).schedules ?? [],
    env,
    environment.value?.revision,
  );
  const entries = upcomingChanges(env, rollouts.value.get(env) ?? [], schedules.data ?? [], schedules.reload);
  const { shown, showMore } = usePaged(entries, 8);
  return (
    <aside class="panel stack start" aria-labelledby="upcoming">
      <h2 id="upcoming">Upcoming</h2>
      <LoadState of={schedules} what="the schedules" />
      {entries.length === 0 && schedules.data && rollouts.value.has(env) && <p class="muted">No changes are scheduled.</p>}
      <ol class="timeline upcoming">
        {shown.map((e) => (
          <li key={e.id}>
            <Estimate at={Date.parse(e.at)} />
            <div>
              <a href={e.href}>{e.name}</a>
              <p>{e.what}</p>
              <p class="small muted">{e.about}</p>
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
