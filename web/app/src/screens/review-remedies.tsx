// The buttons that lead out of a request's status or blockers.
import { navigate, screen } from "../address";
import { api } from "../api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import { editableItems, editItem, isEditable, requestOf } from "../change-draft";
import { proposedFlag, proposedRollout, proposedSchedule, proposedTemplate } from "../change-forms";
import { ActionButton } from "../parts/act";
import { onDemand } from "../parts/dialog";
import type { Verb } from "../permissions";
import { allows, isBlocked } from "../review-status";
import { canProposeAgain, proposeAgain } from "./propose-again";

/** formOf returns the action that opens the form of a request with its values, if the request has such a form. */
function formOf(change: ChangeJson, done: () => void): { verb: Verb; open: () => void } | undefined {
  const [env, request] = [change.environment ?? "", requestOf(change, true)];
  const [rollout, schedule, flag] = [proposedRollout(change), proposedSchedule(change), proposedFlag(change)];
  if (rollout) {
    return { verb: "rollout.start", open: () => navigate(screen({ env, start: rollout.flag, request: change.id })) };
  }
  if (proposedTemplate(change)) {
    return { verb: "template.put", open: () => navigate(screen({ env, template: "", request: change.id })) };
  }
  if (schedule) {
    const open = async () => {
      const [{ newSchedule }, { state }] = await Promise.all([
        import("./schedules"),
        api.read("FlagService/Get", { environment: env, key: schedule.flag }),
      ]);
      newSchedule(env, state?.flag ?? {}, done, { schedule, request });
    };
    return { verb: "schedule.put", open: () => onDemand(open) };
  }
  return flag && { verb: "flag.put", open: () => onDemand(async () => (await import("./new-flag")).editNewFlag(env, flag, request, done)) };
}

/** Remedies opens the request's items as drafts, and links to the screens where the cause of a blocker is removed. */
export function Remedies({ change, done }: { change: ChangeJson; done: () => void }) {
  const { environment: env, blockers = [] } = change;
  const form = isEditable(change) ? formOf(change, done) : undefined;
  const items = form ? [] : editableItems(change);
  const needsEdit = change.status === "CHANGES_REQUESTED" || blockers.some((b) => b.code === "CONFLICT");
  const primary = needsEdit && (items.length === 1 || Boolean(form));
  const asNew = allows(change, "edit") ? "" : " as a new draft";
  const offersProposal = allows(change, "edit") ? needsEdit : isEditable(change) && (change.items?.length ?? 0) > 1;
  const experiments = needsEdit ? (change.items ?? []).filter((item) => item.kind === "experiment") : [];
  const blockedFlags =
    isBlocked(change) && !primary
      ? blockers.flatMap((b) => (b.code !== "FROZEN" && /\bflag "([^"]+)"/.exec(b.message ?? "")?.[1]) || [])
      : [];
  return (
    <>
      {items.map((item) => (
        <ActionButton
          key={`${item.kind}/${item.key}`}
          verb={item.kind === "segment" ? "segment.put" : "flag.put"}
          env={env}
          class={primary ? "btn primary" : "btn remedy"}
          onClick={() => onDemand(() => editItem(change, item))}
        >
          {`Edit${items.length === 1 && change.items?.length === 1 ? "" : ` ${item.key}`}${asNew}`}
        </ActionButton>
      ))}
      {form && (
        <ActionButton verb={form.verb} env={env} class={primary ? "btn primary" : "btn remedy"} onClick={form.open}>
          {`Edit${asNew}`}
        </ActionButton>
      )}
      {offersProposal && !form && items.length === 0 && canProposeAgain(change) && (
        <ActionButton
          verb="change.edit"
          env={env}
          class={needsEdit ? "btn primary" : "btn remedy"}
          onClick={() => onDemand(() => proposeAgain(change, done))}
        >
          Propose again
        </ActionButton>
      )}
      {experiments.map(({ key }) => (
        <a key={key} class="btn remedy" href={screen({ env, experiment: key })}>
          Open the experiment
        </a>
      ))}
      {[...new Set(blockedFlags)].map((flag) => (
        <a key={flag} class="btn remedy" href={screen({ env, flag })}>
          Open {flag}
        </a>
      ))}
      {blockers.some((b) => b.code === "FROZEN") && (
        <a class="btn" href={screen({ env, at: "activity" })}>
          Show the freeze
        </a>
      )}
    </>
  );
}
