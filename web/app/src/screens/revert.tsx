// The dialogs that revert an environment to an earlier time, or a promotion. Both show the diff first.
import { api, ApiError } from "../api";
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import type { ManifestChangeJson } from "../api/hoist/v1/manifest_pb";
import { navigate, screen } from "../address";
import { same } from "../draft";
import { describeWarning, revertNotes, warningsOf } from "../problems";
import { counted } from "../format";
import { formatInstant } from "../local-time";
import { Icon } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { loadVersions } from "../versions";
import { dryRun, isProtected, showProposal, write } from "../write";
import { definitionKind, ItemList } from "./differences";
import { Effect } from "./effect";
import { confirmedCodes } from "./restore";

/** Beyond this many items, the dialog shows the server's description of a change, which needs no further requests. */
const maxLoadedDiffs = 50;

/** risksOf returns the warnings of a dry run that need a confirmation. */
const risksOf = (receipt?: ReceiptJson): string[] =>
  warningsOf(receipt)
    .filter((w) => confirmedCodes.includes(w.code ?? ""))
    .map((w) => describeWarning(w));

function Note({ text }: { text: string }) {
  return (
    <p class="note">
      <Icon name="warn" />
      <span>{text}</span>
    </p>
  );
}

async function loadItem(env: string, plan: DiffRevertResponseJson, change: ManifestChangeJson, index: number): Promise<ChangedItemJson> {
  const item = { kind: change.object, key: change.key, lines: change.lines, change: change.action === "delete" ? "removed" : "modified" };
  const kind = definitionKind(change.object);
  if (!kind || index >= maxLoadedDiffs) {
    return item;
  }
  const recordAt = async (revision = "0") => (await loadVersions({ kind, env, key: change.key ?? "" }, 1, revision))[0]?.record;
  const [before, after] = await Promise.all([
    recordAt(plan.environmentRevision),
    change.action === "delete" ? undefined : recordAt(plan.selectedRevision),
  ]);
  return before === after ? item : { ...item, before, after };
}

/** confirmEnvironmentRevert reverts exactly the diff that it shows: the write fails if the environment has changed since. */
export async function confirmEnvironmentRevert(env: string, at: string): Promise<void> {
  const plan = await api.read("HistoryService/DiffRevert", { environment: env, at });
  const items = await Promise.all((plan.changes ?? []).map((change, i) => loadItem(env, plan, change, i)));
  const notes = revertNotes(plan.notes);
  const time = formatInstant(at);
  if (items.length === 0) {
    toast.value = { harm: true, text: [`Nothing can be reverted in ${env} since ${time}.`, ...notes].join("\n") };
    return;
  }
  const preview = await dryRun("HistoryService/Revert", { environment: env, at }).catch(() => undefined); // the write reports the error
  notes.push(...risksOf(preview?.receipt));
  const propose = isProtected(env);
  const subject = propose ? "This opens a change request that changes" : "This changes";
  openDialog({
    title: `Revert ${env} to ${time}?`,
    effect: () => plan.effect && <Effect effect={plan.effect} />,
    text: `${subject} ${counted(items.length, "item")} in one atomic write. Kills, rollouts and experiments stay in effect.`,
    wide: true,
    field: { label: "Reason" },
    more: () => (
      <div class="stack">
        {notes.map((note) => (
          <Note key={note} text={note} />
        ))}
        <ItemList items={items} env={env} linked={false} />
      </div>
    ),
    action: propose ? "Propose" : "Revert",
    danger: !propose,
    act: async (comment) => {
      const revert = write(
        "HistoryService/Revert",
        { environment: env, at, write: { expectedRevision: plan.environmentRevision, comment, confirmed: Boolean(preview) } },
        `Revert to ${time}`,
      );
      const { receipt } = await revert.catch((e: unknown) => {
        throw e instanceof ApiError && e.code === "CONFLICT"
          ? new Error(`Nothing was reverted: ${env} has changed since this diff was made. Cancel, and open the revert again.`)
          : e;
      });
      if (!showProposal(receipt)) {
        toast.value = { text: `${env} is reverted to ${time}.` };
      }
    },
  });
}

/**
 * confirmPromotionRevert shows what a revert restores. Items that were edited since the promotion are overwritten only after a second
 * confirmation.
 */
export async function confirmPromotionRevert(id: string, done: () => void): Promise<void> {
  const [{ promotion = {} }, { items: edited = [] }, preview] = await Promise.all([
    api.read("PromotionService/Get", { id }),
    api.read("PromotionService/Drift", { id }),
    dryRun("PromotionService/Move", { id, move: "rollback", force: true }),
  ]);
  const env = promotion.targetEnvironment;
  const needsApproval = !preview.receipt?.items; // the dry run has only recorded the request
  if (needsApproval && promotion.rollbackChangeId && edited.length === 0) {
    navigate(screen({ review: promotion.rollbackChangeId }));
    return;
  }
  const items = (promotion.items ?? []).map((item): ChangedItemJson => {
    const edit = edited.find((e) => e.key === item.key && definitionKind(e.kind) === definitionKind(item.kind));
    return {
      kind: item.kind,
      key: item.key,
      before: edit ? edit.after : item.after,
      after: item.before,
      change: item.before ? "modified" : "removed",
    };
  });
  const risks = risksOf(preview.receipt);
  const policyWarning = warningsOf(preview.receipt).find((w) => w.code === "needs-approval" || w.code === "emergency");
  openDialog({
    title: "Revert this promotion?",
    effect: () => preview.receipt?.effect && <Effect effect={preview.receipt.effect} />,
    text: needsApproval
      ? `This opens a change request for the previous definitions of ${counted(items.length, "item")} in ${env}. It needs approval.`
      : `This restores the previous definitions of ${counted(items.length, "item")} in ${env}.`,
    wide: true,
    field: { label: "Reason" },
    more: () => (
      <div class="stack">
        {policyWarning && <p class="note">{describeWarning(policyWarning)}</p>}
        {risks.map((risk) => (
          <Note key={risk} text={risk} />
        ))}
        {edited.length > 0 && (
          <label class="inline note harm">
            <input type="checkbox" required /> Overwrite the edits that were made after the promotion: {edited.map((e) => e.key).join(", ")}
          </label>
        )}
        <ItemList items={items} env={env} linked={false} />
      </div>
    ),
    action: needsApproval ? "Propose" : "Revert",
    danger: !needsApproval,
    act: async (comment) => {
      if (edited.length > 0 && !same((await api.read("PromotionService/Drift", { id })).items, edited)) {
        throw new Error(`Nothing was reverted: ${env} has changed since this diff was made. Cancel, and open the revert again.`);
      }
      const response = await write("PromotionService/Move", {
        id,
        move: "rollback",
        comment,
        force: edited.length > 0,
        write: { confirmed: risks.length > 0 },
      });
      if (showProposal({ changeId: response.promotion?.rollbackChangeId })) {
        return;
      }
      toast.value = {
        text:
          response.promotion?.status === "ROLLED_BACK"
            ? `The promotion to ${env} is reverted.`
            : "Revert requested. It runs when enough approvers have requested it too.",
      };
      done();
    },
  });
}
