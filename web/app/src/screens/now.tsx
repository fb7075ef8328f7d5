// The Now screen: recent and upcoming changes, with kill and pause buttons laid out for a phone.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { api } from "../api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { screen } from "../address";
import { clausesOf } from "../context";
import { useLoaded } from "../loaded";
import { percent } from "../served";
import { ActionButton } from "../parts/act";
import { Icon, actorName, formatSpan, When } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { reasonOf } from "../format";
import { environment, flags, summarizeIn, currentEnv, rollouts } from "../store";
import { missingRole } from "../permissions";
import { kill, unkill } from "../switch";
import { loadEvents } from "../versions";
import { FreezeButton, Frozen, useFreezes } from "./freeze";
import { describeSchedule, receiptToast, changeRequestOptions } from "./schedules";
import { confirmMove } from "./rollout-actions";
import { EventLabel } from "./event-label";

interface Entry {
  id: string;
  flag: string;
  at: string;
  what: ComponentChildren;
  about: string;
  pause?: () => void;
}

/** How far back recent changes are listed. */
const hours = 12;

/** The maximum number of entries in each list. */
const maxEntries = 8;

/**
 * derivedEvents builds audit events from the state of flags and rollouts. They need no audit permission, and cover changes beyond the newest 200
 * events.
 */
function derivedEvents(env: string, running: RolloutJson[]): AuditRowJson[] {
  const ofFlags = [...(flags.value.get(env)?.values() ?? [])].flatMap(({ flag, updatedAt, exposures }): AuditRowJson[] => {
    const target = `flag/${flag?.key}`;
    const beside = (exposures ?? []).flatMap(({ owner = "", at, by, reason }) => {
      const verb = owner === "kill" ? "flag.kill" : owner.startsWith("experiment/") ? "experiment.put" : "";
      return verb ? [{ target, verb, at, actor: by, reason }] : [];
    });
    return [{ target, verb: "flag.put", at: updatedAt }, ...beside];
  });
  return [...ofFlags, ...running.map((r) => ({ target: `rollout/${r.id}`, verb: r.phase === "paused" ? "rollout.pause" : "rollout.advance", at: r.since }))];
}

/** flagsOf returns the keys of the flags that an audit event affects. */
function flagsOf(env: string, row: AuditRowJson, running: RolloutJson[]): string[] {
  const [, kind, id = ""] = /^([a-z]+)\/(.*)$/.exec(row.target ?? "") ?? [];
  switch (kind) {
    case "flag":
      return [id];
    case "rollout":
      return [running.find((r) => r.id === id)?.flag ?? id.replace(/-\d+$/, "")]; // a rollout's ID starts with its flag's key
    case "segment":
      return [...(flags.value.get(env) ?? [])].filter(([, s]) => clausesOf(s.flag ?? {}, []).some((c) => c.operator === "segment" && c.values?.includes(id))).map(([key]) => key);
  }
  return [];
}

/** recentChanges returns the latest change of each flag, newest first. */
function recentChanges(env: string, rows: AuditRowJson[], running: RolloutJson[]): Entry[] {
  const since = Date.now() - hours * 3_600_000;
  const time = (row: AuditRowJson) => Date.parse(row.at ?? "");
  const recent = [...rows, ...derivedEvents(env, running)].filter((row) => time(row) >= since).sort((a, b) => time(b) - time(a) || Number(b.seq ?? 0) - Number(a.seq ?? 0));
  const found = new Map<string, Entry>();
  for (const row of recent) {
    for (const flag of flagsOf(env, row, running)) {
      const state = flags.value.get(env)?.get(flag);
      if (!state || found.has(flag)) {
        continue;
      }
      const [kind, id] = (row.target ?? "").split("/");
      const rollout = running.find((r) => r.flag === flag);
      const now = summarizeIn(env, state).text;
      const who = !row.actor ? "" : row.actor.kind !== "system" ? `, ${actorName(row.actor)}` : kind === "rollout" ? ", by its rollout" : ", automatically";
      found.set(flag, {
        id: `past-${flag}`,
        flag,
        at: row.at ?? "",
        what: state.killed ? (
          <b class="killed">{now}</b>
        ) : (
          <>
            {kind === "segment" ? `Segment ${id} changed` : <EventLabel row={row} />}. Now: <b>{now}</b>
          </>
        ),
        about: `${formatSpan((Date.now() - time(row)) / 1000)} ago${who}${reasonOf(row) && kind !== "rollout" ? `: ${reasonOf(row)}` : ""}`,
        pause: rollout && rollout.phase !== "paused" ? () => confirmMove(rollout, "pause", () => undefined) : undefined,
      });
    }
  }
  return [...found.values()];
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
        flag: r.flag ?? "",
        at: r.holdEnd ?? "",
        what: (
          <>
            From {percent(Number(r.weight ?? 0))} to <b>{share >= 100 ? "all users" : percent(share)}</b>
          </>
        ),
        about: `${until(r.holdEnd ?? "")}, if its metrics pass`,
        pause: () => confirmMove(r, "pause", () => undefined),
      };
    });
  const planned = plans
    .filter((s) => s.status === "waiting" && (s.next ?? s.start))
    .map((s): Entry => {
      const at = s.next ?? s.start ?? "";
      const pause = async () => {
        try {
          const { receipt } = await api.write("ScheduleService/Pause", { environment: env, id: s.id, ...changeRequestOptions(env, `${s.flag}: pause a schedule`) });
          toast.value = receiptToast(receipt, `${s.flag}: schedule paused.`);
          then();
        } catch (e) {
          toast.value = { text: errorText(e), harm: true };
        }
      };
      return { id: `plan-${s.id}`, flag: s.flag ?? "", at, what: <b>{describeSchedule(s)}</b>, about: `${until(at)}, scheduled by ${actorName(s.createdBy)}`, pause: () => void pause() };
    });
  return [...steps, ...planned].sort((a, b) => Date.parse(a.at) - Date.parse(b.at)).slice(0, maxEntries);
}

function Events({ env, entries, chosen, choose }: { env: string; entries: Entry[]; chosen: string; choose: (id: string) => void }) {
  return (
    <ul class="events">
      {entries.map((e) => {
        const state = flags.value.get(env)?.get(e.flag);
        return (
          <li key={e.id}>
            <input type="radio" name="chosen" id={e.id} checked={e.id === chosen} onChange={() => choose(e.id)} />
            <When at={e.at} />
            <label for={e.id}>
              <b>{e.flag}</b>
              <span>{e.what}</span>
              <span class="muted small">{e.about}</span>
            </label>
            <div class="act">
              <p>
                <b>{e.flag}</b>
              </p>
              {e.pause ? (
                <ActionButton verb={e.id.startsWith("plan-") ? "schedule.pause" : "rollout.pause"} env={env} label={`Pause ${e.flag}`} onClick={e.pause}>
                  <Icon name="pause" />
                  Pause
                </ActionButton>
              ) : (
                <a class="btn" href={screen({ flag: e.flag })} aria-label={`Open ${e.flag}`}>
                  Open
                </a>
              )}
              {state?.killed ? (
                <ActionButton verb="flag.unkill" env={env} label={`Unkill ${e.flag}`} onClick={() => unkill(env, e.flag)}>
                  Unkill
                </ActionButton>
              ) : (
                state?.flag?.kind !== "config" && (
                  <ActionButton verb="flag.kill" env={env} class="btn danger" label={`Kill ${e.flag}`} onClick={() => kill(env, e.flag, state?.flag?.off)}>
                    <Icon name="stop" />
                    Kill
                  </ActionButton>
                )
              )}
            </div>
          </li>
        );
      })}
    </ul>
  );
}

export function Now() {
  const env = currentEnv();
  const revision = environment.value?.revision;
  const events = useLoaded(async () => (missingRole("audit.read") ? [] : loadEvents({ environment: env }, 200)), env, revision);
  const plans = useLoaded(async () => (await api.read("ScheduleService/List", { environment: env })).schedules ?? [], env, revision);
  const loaded = events.data && plans.data && flags.value.has(env) && rollouts.value.has(env);
  const freezes = useFreezes(env);
  const [chosen, setChosen] = useState("");
  const running = rollouts.value.get(env) ?? [];
  const moved = recentChanges(env, events.data ?? [], running);
  const past = moved.slice(0, maxEntries);
  const next = upcomingChanges(env, running, plans.data ?? [], plans.reload);
  const all = [...past, ...next];
  const current = all.some((e) => e.id === chosen) ? chosen : (all[0]?.id ?? "");
  return (
    <>
      <div class="title">
        <div>
          <h1>Now in {env}</h1>
          <p>
            {loaded && `${moved.length.toLocaleString("en")} ${moved.length === 1 ? "flag" : "flags"} changed in the last ${hours}\u00a0h, ${next.length} upcoming. `}
            <a href={screen({ at: "incident" })}>Investigate an incident</a>
          </p>
        </div>
        <div class="btns all">
          <FreezeButton env={env} freezes={freezes} />
        </div>
      </div>
      <Frozen env={env} freezes={freezes} />
      <div class="halves">
        <section class="stack" aria-labelledby="changed">
          <h2 id="changed">Recent changes</h2>
          {past.length > 0 ? <Events env={env} entries={past} chosen={current} choose={setChosen} /> : loaded && <p class="muted">No flags changed in {env}.</p>}
          <LoadState of={events} what="the audit events" />
          {moved.length > maxEntries && <a href={screen({ at: "incident", since: new Date(Date.now() - hours * 3_600_000).toISOString().replace(/:[\d.]+Z$/, ":00Z") })}>All changes</a>}
          {missingRole("audit.read") && <p class="small muted">Segment and schedule changes are not shown: only a token for all environments can read the audit log.</p>}
        </section>
        <section class="stack" aria-labelledby="coming">
          <h2 id="coming">Upcoming changes</h2>
          {next.length > 0 ? <Events env={env} entries={next} chosen={current} choose={setChosen} /> : loaded && <p class="muted">No changes are scheduled.</p>}
          <LoadState of={plans} what="the schedules" />
        </section>
      </div>
    </>
  );
}
