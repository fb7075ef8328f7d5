// Replaces the content of a change request with the same writes, based on the current versions. That resolves its conflicts.
// The writes of a request that has ended go into a new request.
import { signal } from "@preact/signals";
import { api, isNotFound, isUnconfirmed } from "../server/api";
import type { ChangedItemJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { decodeRecord } from "../shared/diff";
import { counted } from "../shared/format";
import { conflictName, type Merge, mergeFlag, mergeSegment } from "./merge";
import { errorText, openDialog } from "../parts/dialog";
import { Shown } from "../shared/shown";
import { definitionKind } from "./differences";
import { proposalFor, requestOf } from "./change-draft";
import { actionOf } from "../rollouts/plan-lines";
import { type Proposal, showProposal, write, type Written } from "../server/write";
import { withRemovedEnds } from "../flags/draft-edits";

interface RebuiltWrite {
  /** The definition that the write stores. */
  merged?: FlagJson | SegmentJson;
  send: (proposal: Proposal, confirmed: boolean) => Promise<Written>;
  /** The later edits that the write undoes. */
  overwrites?: string[];
}

/** mergeItem applies an item's edits to the current version. The item wins a conflict. */
async function mergeItem<T extends Pick<FlagJson, "until">>(
  environment: string,
  item: ChangedItemJson,
  merge: Merge<T>,
  load: Promise<T | undefined>,
): Promise<[T, string[]]> {
  const [before, after] = [item.before, item.after].map((record) => decodeRecord<T>(record) ?? ({} as T)) as [T, T];
  const current = await load.catch((e: unknown) => {
    if (!isNotFound(e)) {
      throw e;
    }
  });
  if (!current) {
    return [after, item.before ? ["its deletion"] : []];
  }
  const { merged, conflicts } = await merge(environment, before, after, current);
  return [withRemovedEnds(merged, current), conflicts.map(conflictName)];
}

/** rolloutOf returns the plan of an item that starts a rollout, and the request's edit of the rollout's flag. */
function rolloutOf(item: ChangedItemJson, items: ChangedItemJson[]) {
  const plan =
    item.kind === "rollout" && item.change === "added"
      ? decodeRecord<{ flag: string; seat?: string; target?: { variant?: string } }>(item.after)
      : undefined;
  const edit = items.find((i) => definitionKind(i.kind) === "flag" && i.key === plan?.flag);
  const [before, after] = [edit?.before, edit?.after].map((record) => decodeRecord<FlagJson>(record));
  return plan && { plan, before, after, controlsDefault: (plan.seat || "default") === "default" };
}

/**
 * startsFirst reports whether an item is a rollout that needs none of the other items. It is sent before them, so that a failure cannot
 * leave the request without its rollout, and the server rejects a merged flag that would skip the steps.
 */
function startsFirst(item: ChangedItemJson, items: ChangedItemJson[]): boolean {
  const rollout = rolloutOf(item, items);
  if (!rollout || items.some((i) => i.kind === "segment" && i.change === "added")) {
    return false;
  }
  const { plan, before, after, controlsDefault } = rollout;
  const hasVariant = !plan.target?.variant || before?.variants?.some((v) => v.key === plan.target?.variant);
  const hasAudience = controlsDefault || (before?.enabled && before.rules?.some((rule) => `rule:${rule.id}` === plan.seat));
  return !after || Boolean(before && hasVariant && hasAudience);
}

/** rebuilder returns a function that rebuilds the write of an item, or undefined if the item does not contain all of that write. */
function rebuilder(
  environment: string,
  item: ChangedItemJson,
  items: ChangedItemJson[],
): (() => RebuiltWrite | Promise<RebuiltWrite>) | undefined {
  const [kind, target] = [definitionKind(item.kind), { environment, key: item.key }];
  const { move, variant, reason, supersede } = actionOf(item);
  if (kind && item.change === "removed") {
    return () => ({ send: (p) => write(kind === "flag" ? "FlagService/Delete" : "SegmentService/Delete", target, p) });
  }
  if (kind === "flag" && item.after) {
    return async () => {
      const [flag, overwrites] = await mergeItem<FlagJson>(
        environment,
        item,
        mergeFlag,
        api.read("FlagService/Get", target).then((r) => r.state?.flag),
      );
      return { overwrites, merged: flag, send: (p) => write("FlagService/Put", { environment, flag }, p) };
    };
  }
  if (kind === "segment" && item.after) {
    return async () => {
      const [segment, overwrites] = await mergeItem(
        environment,
        item,
        mergeSegment,
        api.read("SegmentService/Get", target).then((r) => r.state?.segment),
      );
      return { overwrites, merged: segment, send: (p) => write("SegmentService/Put", { environment, segment }, p) };
    };
  }
  if (item.verb === "flag.unkill") {
    return () => ({ send: (p) => write("FlagService/Unkill", target, p) });
  }
  if (item.kind === "experiment" && move) {
    return () => ({
      send: (p, confirmed) => write("ExperimentService/Move", { ...target, move, variant, reason, write: { confirmed } }, p),
    });
  }
  const rollout = rolloutOf(item, items);
  if (rollout) {
    const enable = startsFirst(item, items) && rollout.controlsDefault && Boolean(rollout.after?.enabled) && !rollout.before?.enabled;
    return () => ({
      send: (p, confirmed) =>
        write("RolloutService/Start", { environment, plan: JSON.stringify(rollout.plan), enable, supersede, write: { confirmed } }, p),
    });
  }
  if (item.kind === "rollout" && item.change !== "added" && move) {
    return () => ({ send: (p) => write("RolloutService/Move", { environment, id: item.key, move, reason }, p) });
  }
}

/** canProposeAgain requires one item per object, because each item is merged with the current version on its own. */
export const canProposeAgain = ({ environment = "", items = [] }: ChangeJson): boolean =>
  items.length > 0 &&
  items.every((item) => rebuilder(environment, item, items)) &&
  new Set(items.map((item) => `${item.kind}/${item.key}`)).size === items.length;

export async function proposeAgain(change: ChangeJson, done: () => void): Promise<void> {
  const { title = "", environment = "", items = [] } = change;
  const request = requestOf(change, true);
  const ordered = [...items].sort((a, b) => Number(startsFirst(b, items)) - Number(startsFirst(a, items)));
  const read = () => Promise.all(ordered.map(async (item) => ({ key: item.key, ...(await rebuilder(environment, item, items)?.()) })));
  const shown = new Shown(await read(), {
    name: "an item of the request",
    read,
    essence: (writes) => writes.map((w) => [w.merged, w.overwrites]),
    events: () => items.map(({ kind, key }) => ({ environment, target: `${kind === "config" ? "flag" : kind}/${key}` })),
  });
  const overwritten = () => shown.value.filter((w) => w.overwrites?.length).map((w) => `${w.key} (${w.overwrites?.join("; ")})`);
  const versions = `the current ${items.length === 1 ? "version of its item" : "versions of its items"}`;
  const result = request
    ? `The request is updated to ${versions}. It keeps its discussion and loses its approvals.`
    : `A new request is opened, based on ${versions}.`;
  let id = request?.id ?? "";
  let sent = 0;
  const confirms = signal(false); // the dialog shows the risk for which the next write was rejected
  openDialog({
    title: "Propose this request again?",
    get text() {
      return `${result}${overwritten().length > 0 ? ` It then overwrites later edits of ${overwritten().join(", ")}.` : ""}`;
    },
    get action() {
      return confirms.value ? "Propose anyway" : "Propose";
    },
    shows: () => (sent === 0 ? [shown] : []),
    act: async () => {
      const writes = shown.value;
      try {
        // The first write replaces the content, and the others are added to it. A retry continues after the last success.
        for (const { send } of writes.slice(sent)) {
          const proposal = sent > 0 ? { replaces: id } : request ? await proposalFor(request, "") : { title, always: true };
          const written = await send?.(proposal, confirms.value);
          confirms.value = false;
          id ||= written?.receipt?.changeId ?? "";
          sent++;
        }
      } catch (e) {
        confirms.value = isUnconfirmed(e);
        throw sent === 0
          ? e
          : new Error(
              `${errorText(e)} The request now lacks ${counted(writes.length - sent, "item")}: ${writes
                .slice(sent)
                .map((w) => w.key)
                .join(", ")}. Choose Propose to retry.`,
              { cause: e },
            );
      } finally {
        done();
      }
      showProposal({ changeId: id }, Boolean(request));
    },
  });
}
