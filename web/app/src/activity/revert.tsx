// The dialogs that revert an environment to an earlier time, or a promotion. Both show the diff first.
import { api } from "../server/api";
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import type { ManifestChangeJson } from "../api/hoist/v1/manifest_pb";
import { navigate, screen } from "../shared/address";
import { describeWarning, revertNotes, warningsOf } from "../server/problems";
import { counted } from "../shared/format";
import { formatInstant } from "../shared/local-time";
import { Icon } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { Shown } from "../shared/shown";
import { loadVersions } from "../shared/versions";
import { dryRun, isProtected, showProposal, write } from "../server/write";
import { definitionKind, ItemList } from "../reviews/differences";
import { Effect } from "../parts/effect";
import { confirmedCodes } from "./restore";

/** Beyond this many items, the dialog shows the server's description of a change, which needs no further requests. */
const maxLoadedDiffs = 50;

/** risksOf returns the warnings of a dry run that need a confirmation. */
const risksIn = (receipt?: ReceiptJson) => warningsOf(receipt).filter((w) => confirmedCodes.includes(w.code ?? ""));

const risksOf = (receipt?: ReceiptJson): string[] => risksIn(receipt).map(describeWarning);

/** riskSubjects identifies the risks without their messages, whose counts and ages keep changing. */
const riskSubjects = (receipt?: ReceiptJson) => risksIn(receipt).map((w) => [w.code, w.object]);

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

async function loadEnvironmentRevert(env: string, at: string) {
  const plan = await api.read("HistoryService/DiffRevert", { environment: env, at });
  const items = await Promise.all((plan.changes ?? []).map((change, i) => loadItem(env, plan, change, i)));
  // The write reports the error.
  const preview = items.length > 0 ? await dryRun("HistoryService/Revert", { environment: env, at }).catch(() => undefined) : undefined;
  return { plan, items, preview, notes: [...revertNotes(plan.notes), ...risksOf(preview?.receipt)] };
}

export async function confirmEnvironmentRevert(env: string, at: string): Promise<void> {
  const read = () => loadEnvironmentRevert(env, at);
  const shown = new Shown(await read(), {
    name: env,
    read,
    essence: ({ items, preview }) => [items, riskSubjects(preview?.receipt)],
    events: () => [{ environment: env }],
    revision: ({ plan }) => plan.environmentRevision,
  });
  const time = formatInstant(at);
  if (shown.value.items.length === 0) {
    toast.value = { harm: true, text: [`Nothing can be reverted in ${env} since ${time}.`, ...shown.value.notes].join("\n") };
    return;
  }
  const propose = isProtected(env);
  const subject = propose ? "This opens a change request that changes" : "This changes";
  openDialog({
    title: `Revert ${env} to ${time}?`,
    effect: () => shown.value.plan.effect && <Effect effect={shown.value.plan.effect} />,
    get text() {
      return `${subject} ${counted(shown.value.items.length, "item")} in one atomic write. Kills, rollouts and experiments stay in effect.`;
    },
    wide: true,
    field: { label: "Reason" },
    more: () => (
      <div class="stack">
        {shown.value.notes.map((note) => (
          <Note key={note} text={note} />
        ))}
        <ItemList items={shown.value.items} env={env} linked={false} />
      </div>
    ),
    action: propose ? "Propose" : "Revert",
    danger: !propose,
    shows: [shown],
    act: async (comment) => {
      const { receipt } = await write(
        "HistoryService/Revert",
        { environment: env, at, write: { expectedRevision: shown.revision, comment, confirmed: Boolean(shown.value.preview) } },
        `Revert to ${time}`,
      );
      if (!showProposal(receipt)) {
        toast.value = { text: `${env} is reverted to ${time}.` };
      }
    },
  });
}

async function loadPromotionRevert(id: string) {
  const [{ promotion = {} }, { items: edited = [] }, preview] = await Promise.all([
    api.read("PromotionService/Get", { id }),
    api.read("PromotionService/Drift", { id }),
    dryRun("PromotionService/Move", { id, move: "rollback", force: true }),
  ]);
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
  const needsApproval = !preview.receipt?.items; // the dry run has only recorded the request
  return { promotion, items, edited, receipt: preview.receipt, risks: risksOf(preview.receipt), needsApproval };
}

/**
 * confirmPromotionRevert shows what a revert restores. Items that were edited since the promotion are overwritten only after a second
 * confirmation.
 */
export async function confirmPromotionRevert(id: string, done: () => void): Promise<void> {
  const read = () => loadPromotionRevert(id);
  const opened = await read();
  const {
    promotion: { targetEnvironment: env, rollbackChangeId },
    items,
    needsApproval,
  } = opened;
  if (needsApproval && rollbackChangeId && opened.edited.length === 0) {
    navigate(screen({ review: rollbackChangeId }));
    return;
  }
  const shown = new Shown(opened, {
    name: "what the revert overwrites",
    read,
    essence: (r) => [r.items, riskSubjects(r.receipt), r.needsApproval],
    events: (_, { edited }) =>
      edited.map(({ kind, key }) => ({ environment: env, target: `${kind === "segment" ? kind : "flag"}/${key}` })),
  });
  const policyWarning = warningsOf(opened.receipt).find((w) => w.code === "needs-approval" || w.code === "emergency");
  openDialog({
    title: "Revert this promotion?",
    effect: () => shown.value.receipt?.effect && <Effect effect={shown.value.receipt.effect} />,
    text: needsApproval
      ? `This opens a change request for the previous definitions of ${counted(items.length, "item")} in ${env}. It needs approval.`
      : `This restores the previous definitions of ${counted(items.length, "item")} in ${env}.`,
    wide: true,
    field: { label: "Reason" },
    more: () => (
      <div class="stack">
        {policyWarning && <p class="note">{describeWarning(policyWarning)}</p>}
        {shown.value.risks.map((risk) => (
          <Note key={risk} text={risk} />
        ))}
        {shown.value.edited.length > 0 && (
          <label class="inline note harm">
            <input type="checkbox" required /> Overwrite the edits that were made after the promotion:{" "}
            {shown.value.edited.map((e) => e.key).join(", ")}
          </label>
        )}
        <ItemList items={shown.value.items} env={env} linked={false} />
      </div>
    ),
    action: needsApproval ? "Propose" : "Revert",
    danger: !needsApproval,
    shows: [shown],
    act: async (comment) => {
      const { edited, risks } = shown.value;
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
