// The schedules of a flag.
import { signal } from "@preact/signals";
import { api } from "../api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { proposalFor } from "../change-draft";
import type { EditedRequest } from "../draft";
import { useLoaded } from "../loaded";
import { formatInstant, localZone, toLocalInput } from "../local-time";
import type { StoredSchedule } from "../schedule-text";
import { shares } from "../served";
import { ActionButton } from "../parts/act";
import { CodeText, Icon, When } from "../parts/basics";
import { SelectField } from "../parts/choices";
import { errorText, openDialog } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { describeSchedule } from "../planned";
import { warningsOf } from "../problems";
import { actionLabel, scheduleRisk } from "../risk";
import { environment } from "../store";
import { dryRun, isProtected, reportWrite, showProposal, write, type Written } from "../write";
import { EditedRequestNote } from "./edited-request";
import { WriteEffect } from "./effect";

/** The recurrences that the dialog offers, by the weekdays of their cron expression. */
const recurrences = { "": "Never", "*": "Every day", "1-5": "Monday to Friday" };

/** cronOf returns the cron expression that repeats a local time on some weekdays. */
const cronOf = (local: string, weekdays: string) => `${Number(local.slice(14, 16))} ${Number(local.slice(11, 13))} * * ${weekdays}`;

/** asForm returns an existing schedule for the dialog, or undefined unless it waits and the dialog has a field for each of its settings. */
function asForm(s: ScheduleJson): StoredSchedule | undefined {
  const { action = "", targetValue, start, end, cron } = s;
  const keepsTimes = cron
    ? s.timezone === localZone() && ["*", "1-5"].some((weekdays) => cron === cronOf(toLocalInput(start), weekdays))
    : Boolean(s.land) === !end;
  const isPlain = ["ENABLE", "DISABLE", "SET_VALUE"].includes(action) && !s.rule && !s.name && !s.metadata;
  return s.status === "waiting" && isPlain && keepsTimes ? { action, variant: targetValue as string, start, end, cron } : undefined;
}

/** newSchedule opens the dialog. With edited, it starts from the schedule of a change request, or from the one that it replaces. */
export function newSchedule(
  env: string,
  flag: FlagJson,
  then: () => void,
  edited?: { schedule: StoredSchedule; request?: EditedRequest; replaces?: string },
): void {
  const { schedule: given, request, replaces } = edited ?? {};
  const defaultShares = shares(flag.default);
  const variants = (flag.variants ?? [])
    .map((v) => v.key ?? "")
    .filter((v) => defaultShares.length > 1 || v === given?.variant || v !== defaultShares[0]?.variant);
  const choices: [string, ScheduleJson][] = [
    ...variants.map((v): [string, ScheduleJson] => [`the default serves “${v}”`, { action: "SET_VALUE", targetValue: v }]),
    given?.action === "DISABLE" || (flag.enabled && given?.action !== "ENABLE")
      ? ["targeting is off", { action: "DISABLE" }]
      : ["targeting is on", { action: "ENABLE" }],
  ];
  const what = signal(
    String(
      given
        ? choices.findIndex(([, s]) => s.action === given.action && s.targetValue === given.variant)
        : flag.enabled
          ? 0
          : choices.length - 1,
    ),
  );
  const start = signal(toLocalInput(given?.start));
  const earliest = toLocalInput(new Date().toISOString()); // fixed, because Chromium clears a partly typed time when min changes
  const end = signal(toLocalInput(given?.end));
  const weekdays = signal(given?.cron?.split(" ").at(-1) ?? "");
  // A single permanent change is a draft with a date. The dialog only edits those that already exist as schedules.
  const isPermanent = given && !given.end && !given.cron;
  const needsEnd = () => !weekdays.value && !isPermanent;
  const chosen = () => choices[Number(what.value)] ?? ["", {}];
  const buildSchedule = (): ScheduleJson => ({
    ...chosen()[1],
    environment: env,
    flag: flag.key,
    start: new Date(start.value).toISOString(),
    timezone: localZone() === "UTC" && !weekdays.value ? undefined : localZone(),
    end: end.value ? new Date(end.value).toISOString() : undefined,
    cron: weekdays.value ? cronOf(start.value, weekdays.value) : undefined,
    land: !end.value && !weekdays.value, // a permanent change is written into the flag
  });
  const warnings = signal<ProblemJson[]>([]);
  const preview = async () => {
    const written = await dryRun("ScheduleService/Create", { schedule: buildSchedule() });
    warnings.value = warningsOf(written.receipt);
    return written;
  };
  const risk = () => scheduleRisk(flag, chosen()[1], warnings.value);
  const needsTwoEdits = flag.kind !== "config" && !flag.enabled && !flag.rules?.length && flag.default?.variant === flag.off;
  let created: Written | undefined;
  openDialog({
    title: replaces ? `Edit a schedule of ${flag.key}` : `Schedule a change to ${flag.key}`,
    effect: () =>
      replaces ? null : start.value && (end.value || !needsEnd()) ? (
        <WriteEffect dryRun={preview} inputs={[what.value, start.value, end.value, weekdays.value]} />
      ) : (
        <p class="previewed muted">Choose {needsEnd() ? "a start and an end" : "a time"} to see the effect.</p>
      ),
    text: `${isPermanent ? "" : "A schedule repeats or ends. For a single change, edit the flag and choose Later. "}Times are in ${localZone()}.`,
    more: () => (
      <>
        {needsTwoEdits && (
          <p class="note loud">
            <Icon name="warn" />
            <span>
              A launch needs both targeting on and another default, but a schedule changes only one. Make both edits on the Targeting tab,
              and choose Later.
            </span>
          </p>
        )}
        <div class="field">
          <label for="plan-start">From</label>
          <input
            id="plan-start"
            type="datetime-local"
            required
            autofocus
            min={earliest}
            value={start.value}
            onInput={(e) => (start.value = e.currentTarget.value)}
          />
        </div>
        <div class="field">
          <label for="plan-what">Change</label>
          <select id="plan-what" required value={what.value} onChange={(e) => (what.value = e.currentTarget.value)}>
            {choices.map(([words], i) => (
              <option key={words} value={String(i)}>
                {words}
              </option>
            ))}
          </select>
        </div>
        <SelectField
          id="plan-repeat"
          label="Repeat"
          value={weekdays.value}
          options={Object.entries(recurrences)}
          change={(days) => (weekdays.value = days)}
        />
        <div class="field">
          <label for="plan-end">Until{!needsEnd() && ` (leave empty for ${weekdays.value ? "no end" : "a permanent change"})`}</label>
          <input
            id="plan-end"
            type="datetime-local"
            required={needsEnd()}
            min={start.value}
            value={end.value}
            onInput={(e) => (end.value = e.currentTarget.value)}
          />
        </div>
        <EditedRequestNote request={request} />
      </>
    ),
    get action() {
      return actionLabel(replaces ? "Save" : "Create schedule", risk(), Boolean(request) || isProtected(env));
    },
    get risky() {
      return Boolean(risk());
    },
    act: async () => {
      const [[words], schedule] = [chosen(), buildSchedule()];
      const title = `${flag.key}: ${words} from ${formatInstant(schedule.start ?? "")}`;
      created ??= await write("ScheduleService/Create", { schedule }, await proposalFor(request, title, true));
      const { receipt } = created;
      if (replaces) {
        const proposal = receipt?.changeId ? { replaces: receipt.changeId } : title;
        await write("ScheduleService/Delete", { environment: env, id: replaces }, proposal).catch((e: unknown) => {
          throw new Error(`The new schedule was saved, but the earlier one was not removed. Submit again to retry. ${errorText(e)}`);
        });
      }
      if (!(edited && !replaces && showProposal(receipt, Boolean(request)))) {
        reportWrite(receipt, `Scheduled: ${words}.`);
      }
      then();
    },
  });
}

function ScheduleTimes({ of: s }: { of: ScheduleJson }) {
  const isStopped = s.status === "paused" || s.status === "suspended";
  return (
    <>
      {s.status === "active" && !s.cron ? "now" : <When at={s.next ?? (s.cron ? undefined : s.start)} />}
      {s.cron && " (recurring)"}
      {s.end && (
        <>
          , until <When at={s.end} />
        </>
      )}{" "}
      {isStopped && <span class="badge wait">{s.status === "paused" ? "paused" : "suspended by a kill"}</span>}
    </>
  );
}

export function Schedules({ env, flag }: { env: string; flag: FlagJson }) {
  const loaded = useLoaded(
    () => api.read("ScheduleService/List", { environment: env, flag: flag.key }),
    `${env}/${flag.key}`,
    environment.value?.revision,
  );
  const list = loaded.data?.schedules?.filter((s) => s.status !== "ended") ?? [];
  const confirm = (method: "Pause" | "Resume" | "Delete", s: ScheduleJson, action: string, done: string) => {
    const request = { environment: env, id: s.id };
    openDialog({
      title: `${action} this schedule of ${flag.key}?`,
      effect: () => <WriteEffect dryRun={() => dryRun(`ScheduleService/${method}`, request)} />,
      text: <CodeText text={`Schedule: ${describeSchedule(s, flag, "`")}.`} />,
      action: isProtected(env) ? "Propose" : action,
      act: async () => {
        const { receipt } = await write(`ScheduleService/${method}`, request, `${flag.key}: ${action.toLowerCase()} a schedule`);
        reportWrite(receipt, done);
        loaded.reload();
      },
    });
  };
  return (
    <section class="stack" aria-labelledby="planned">
      <div class="head">
        <h2 id="planned">Schedules</h2>
        <div class="btns">
          <ActionButton verb="schedule.put" env={env} of={flag} onClick={() => newSchedule(env, flag, loaded.reload)}>
            Schedule a change
          </ActionButton>
        </div>
      </div>
      <LoadState of={loaded} what="the schedules" />
      {list.length > 0 && (
        <table class="table">
          <thead>
            <tr>
              <th scope="col">Time</th>
              <th scope="col">Change</th>
              <th scope="col">
                <span class="hide">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {list.map((s) => (
              <tr key={s.id}>
                <td>
                  <ScheduleTimes of={s} />
                </td>
                <td>
                  <CodeText text={describeSchedule(s, flag, "`")} />
                  <ErrorMessage text={s.blocker && `The next run will be skipped: ${s.blocker}`} />
                </td>
                <td class="num">
                  {asForm(s) && (
                    <ActionButton
                      verb="schedule.put"
                      env={env}
                      of={flag}
                      class="btn quiet"
                      onClick={() => newSchedule(env, flag, loaded.reload, { schedule: asForm(s) ?? {}, replaces: s.id })}
                    >
                      Edit
                    </ActionButton>
                  )}
                  {s.status === "paused" || s.status === "suspended" ? (
                    <ActionButton
                      verb="schedule.resume"
                      env={env}
                      of={flag}
                      class="btn quiet"
                      onClick={() => confirm("Resume", s, "Resume", "Resumed.")}
                    >
                      Resume
                    </ActionButton>
                  ) : (
                    <ActionButton
                      verb="schedule.pause"
                      env={env}
                      of={flag}
                      class="btn quiet"
                      onClick={() => confirm("Pause", s, "Pause", "Paused.")}
                    >
                      Pause
                    </ActionButton>
                  )}
                  <ActionButton
                    verb="schedule.drop"
                    env={env}
                    of={flag}
                    class="btn quiet"
                    onClick={() => confirm("Delete", s, "Remove", "Removed.")}
                  >
                    Remove
                  </ActionButton>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
