// The buttons that edit, pause and cancel a planned change in the timeline of a flag.
import { navigate, screen } from "../shared/address";
import { api } from "../server/api";
import { openDraft } from "../reviews/change-draft";
import { draftOfSchedules } from "./draft-schedules";
import type { FlagEditor } from "./flag-editor";
import { ActionButton } from "../parts/act";
import { CodeText } from "../parts/basics";
import { onDemand, openDialog } from "../parts/dialog";
import type { Verb } from "../shared/permissions";
import { isReturn, type PlannedChange } from "./planned";
import { shownFlags, shownSchedules } from "../shared/shown-objects";
import { loadReviews } from "../server/store";
import { dryRun, isProtected, reportWrite, write } from "../server/write";
import { WriteEffect } from "../parts/effect";
import { editEnd, setEnd } from "./target-ends";
import { toLocalInput, zoneOf } from "../shared/local-time";

const wording = {
  Pause: { verb: "Pause", done: "Paused." },
  Resume: { verb: "Resume", done: "Resumed." },
  Delete: { verb: "Cancel", done: "The planned change is cancelled." },
};

type ScheduleMethod = keyof typeof wording;

export function confirmScheduleAction(
  method: ScheduleMethod,
  { env, flag }: Pick<FlagEditor, "env" | "flag">,
  { what, review, schedules = [] }: PlannedChange,
): void {
  const isRunning = method === "Delete" && schedules.some((s) => s.status === "active");
  const { verb, done } = isRunning ? { verb: "End", done: "The change has ended." } : wording[method];
  const request = { environment: env, ids: review ? [review] : schedules.map((s) => s.id ?? "") };
  const preview = () => dryRun(`ScheduleService/${method}`, request);
  openDialog({
    title: `${verb} this planned change of ${flag.key}?`,
    effect: () => <WriteEffect dryRun={preview} />,
    text: (
      <CodeText
        text={`Planned: ${what}.${isRunning ? " The saved flag applies again at once." : ""}${isProtected(env) ? ` This needs approval in ${env}.` : ""}`}
      />
    ),
    action: isProtected(env) ? "Propose" : `${verb} the change`,
    dismiss: "Back",
    shows: method === "Pause" ? "stop" : [shownSchedules(env, schedules), shownFlags(env, [flag.key ?? ""])],
    act: async () => {
      const written = await write(`ScheduleService/${method}`, request, `${verb} a planned change of ${flag.key}`);
      reportWrite(written.receipt, written.plannedWrite?.status === "not scheduled" ? "Resumed. It does not run by itself yet." : done);
      reloadReviews();
    },
  });
}

/** The next poll loads the requests too, and reports its errors. */
const reloadReviews = () => void loadReviews().catch(() => undefined);

const loadRequest = async (id: string) => (await api.read("ChangeService/Get", { id })).change ?? {};

/** editRequest opens the draft or form of a request. Its review offers the choice if there is none, or more than one. */
async function editRequest(id: string): Promise<void> {
  const [change, { editActions }] = await Promise.all([loadRequest(id), import("../reviews/review-remedies")]);
  const [edit, ...others] = editActions(change, undefined, reloadReviews);
  if (edit?.run && others.length === 0) {
    edit.run();
  } else {
    navigate(screen({ review: id }));
  }
}

async function cancelRequest(id: string): Promise<void> {
  const [change, { confirmCancel }] = await Promise.all([loadRequest(id), import("../reviews/review-actions")]);
  confirmCancel(change, reloadReviews);
}

type Action = [label: string, verb: Verb, run: () => void];

function actionsOf(editor: FlagEditor, change: PlannedChange): (Action | false | undefined)[] {
  const { env, state } = editor;
  const { review, target, schedules = [] } = change;
  if (review) {
    return [
      change.heldBy ? ["Resume", "change.resume", () => confirmScheduleAction("Resume", editor, change)] : undefined,
      ["Edit", "change.edit", () => onDemand(() => editRequest(review))],
      ["Cancel", "change.cancel", () => onDemand(() => cancelRequest(review))],
    ];
  }
  const isStopped = schedules.some((s) => s.status === "paused" || s.status === "held");
  if (target && !isStopped) {
    return [
      ["Edit", "flag.put", () => editEnd(editor, [target], target)],
      ["Remove end date", "flag.put", () => setEnd(editor, target, undefined)],
    ];
  }
  // The flag files own their ramps.
  if (!isStopped && schedules.some((s) => s.id?.includes(":"))) {
    return [["Pause", "schedule.pause", () => confirmScheduleAction("Pause", editor, change)]];
  }
  const draft = !isStopped && draftOfSchedules(state.flag ?? {}, schedules);
  const replaces = schedules.map((s) => s.id ?? "");
  const { status, cron, next, end } = schedules.at(-1) ?? {};
  const confirm = (method: ScheduleMethod) => () => confirmScheduleAction(method, editor, change);
  // An edit would interrupt a period that has begun, and a pause would keep it from ending.
  if (!isStopped && status === "active" && (end || cron) && !schedules.every(isReturn)) {
    return [
      ["Change end", "schedule.put", () => onDemand(async () => (await import("./schedule-end")).editScheduleEnd(env, schedules))],
      ["End now", "schedule.drop", confirm("Delete")],
    ];
  }
  // A schedule cannot start in the past, so an edited repetition starts at its next run.
  const hasNextRun = Boolean(next) && next !== end;
  return [
    draft &&
      hasNextRun && [
        "Edit",
        "schedule.put",
        () => openDraft(env, { ...draft, later: toLocalInput(next, zoneOf(draft.later ?? "")), replaces, base: state, problems: [] }),
      ],
    isStopped ? ["Resume", "schedule.resume", confirm("Resume")] : hasNextRun && ["Pause", "schedule.pause", confirm("Pause")],
    [status === "active" && !cron ? "End now" : "Cancel", "schedule.drop", confirm("Delete")],
  ];
}

export function PlannedActions({ editor, change }: { editor: FlagEditor; change: PlannedChange }) {
  return (
    <div class="btns" role="group" aria-label={change.what.replaceAll("`", "")}>
      {actionsOf(editor, change)
        .filter((action) => typeof action === "object")
        .map(([label, verb, run]) => (
          <ActionButton key={label} verb={verb} env={editor.env} of={editor.state.flag} class="btn quiet" onClick={run}>
            {label}
          </ActionButton>
        ))}
    </div>
  );
}
