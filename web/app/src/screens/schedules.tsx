// The schedules of a flag.
import { signal } from "@preact/signals";
import { api } from "../api";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { proposalFor } from "../change-draft";
import type { EditedRequest } from "../draft";
import { useLoaded } from "../loaded";
import { formatInstant, localZone, toLocalInput } from "../local-time";
import type { StoredSchedule } from "../schedule-text";
import { percent, ruleName, shares, valueText as text } from "../served";
import { ActionButton } from "../parts/act";
import { CodeText, When } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { environment } from "../store";
import { dryRun, isProtected, reportWrite, showProposal, write } from "../write";
import { EditedRequestNote } from "./edited-request";
import { WriteEffect } from "./effect";

/** describeSchedule describes the action of a schedule. quote marks a variant; flag supplies the name of a rule. */
export function describeSchedule(s: ScheduleJson, flag?: FlagJson, quote = ""): string {
  const who = s.rule ? `The rule ${ruleName(flag?.rules?.find((r) => r.id === s.rule) ?? { id: s.rule })} serves` : "The default serves";
  const variant = s.targetValue === undefined ? "the feature" : `${quote}${text(s.targetValue)}${quote}`;
  switch (s.action) {
    case "ENABLE":
      return "Targeting is on";
    case "DISABLE":
      return "Targeting is off";
    case "SET_PERCENTAGE":
      return `${who} ${variant} to ${percent(Number(s.targetPercentage ?? 0))}`;
    default:
      return `${who} ${variant}`;
  }
}

/** newSchedule opens the dialog. With proposed, it starts from the schedule of a change request. */
export function newSchedule(
  env: string,
  flag: FlagJson,
  then: () => void,
  proposed?: { schedule: StoredSchedule; request?: EditedRequest },
): void {
  const { schedule: given, request } = proposed ?? {};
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
  const end = signal(toLocalInput(given?.end));
  const chosen = () => choices[Number(what.value)] ?? ["", {}];
  const buildSchedule = (): ScheduleJson => ({
    ...chosen()[1],
    environment: env,
    flag: flag.key,
    start: new Date(start.value).toISOString(),
    timezone: localZone() === "UTC" ? undefined : localZone(),
    ...(end.value ? { end: new Date(end.value).toISOString() } : { land: true }), // a permanent change is written into the flag
  });
  openDialog({
    title: `Schedule a change to ${flag.key}`,
    effect: () =>
      start.value ? (
        <WriteEffect
          dryRun={async () => dryRun("ScheduleService/Create", { schedule: buildSchedule() })}
          inputs={[what.value, start.value, end.value]}
        />
      ) : (
        <p class="previewed muted">Choose a time to see the effect.</p>
      ),
    text: `Times are in ${localZone()}.`,
    more: () => (
      <>
        <div class="field">
          <label for="plan-start">From</label>
          <input
            id="plan-start"
            type="datetime-local"
            required
            autofocus
            min={toLocalInput(new Date().toISOString())}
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
        <div class="field">
          <label for="plan-end">Until (leave empty for a permanent change)</label>
          <input
            id="plan-end"
            type="datetime-local"
            min={start.value}
            value={end.value}
            onInput={(e) => (end.value = e.currentTarget.value)}
          />
        </div>
        <EditedRequestNote request={request} />
      </>
    ),
    action: request || isProtected(env) ? "Propose" : "Create schedule",
    act: async () => {
      const [[words], schedule] = [chosen(), buildSchedule()];
      const title = `${flag.key}: ${words} from ${formatInstant(schedule.start ?? "")}`;
      const { receipt } = await write("ScheduleService/Create", { schedule }, await proposalFor(request, title, true));
      if (!(proposed && showProposal(receipt, Boolean(request)))) {
        reportWrite(receipt, `Scheduled: ${words}.`);
      }
      then();
    },
  });
}

function renderNextRun(s: ScheduleJson) {
  if (s.status === "active") {
    return (
      <>
        now
        {s.end && (
          <>
            , until <When at={s.end} />
          </>
        )}
      </>
    );
  }
  if (s.status === "paused" || s.status === "suspended") {
    return (
      <>
        {!s.cron && <When at={s.start} />} <span class="badge">{s.status === "paused" ? "paused" : "suspended by a kill"}</span>
      </>
    );
  }
  return <When at={s.next ?? s.start} />;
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
      {list.length === 0 ? (
        loaded.data && (
          <p class="muted">
            This flag has no schedules.{isProtected(env) && " A proposed schedule appears here once its change request is applied."}
          </p>
        )
      ) : (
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
                <td>{renderNextRun(s)}</td>
                <td>
                  <CodeText text={describeSchedule(s, flag, "`")} />
                  <ErrorMessage text={s.blocker && `The next run will be skipped: ${s.blocker}`} />
                </td>
                <td class="num">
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
