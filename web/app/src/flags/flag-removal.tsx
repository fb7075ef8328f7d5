// The dialog that archives, unarchives or deletes flags in one or several environments.
import { signal } from "@preact/signals";
import type { WriteOptionsJson } from "../api/hoist/v1/common_pb";
import type { FlagReceiptJson } from "../api/hoist/v1/flag_pb";
import { createBulkWrite } from "./bulk-write";
import { keepDraft } from "./draft";
import { Fact } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { actionOrRetry } from "../parts/outcomes";
import { PagedNames } from "../parts/paged";
import { describeWarning, warningsOf } from "../server/problems";
import { isProtected, write } from "../server/write";
import { EnvironmentEffects, namingFlags } from "../parts/effect";

export type Removal = "archive" | "unarchive" | "delete";

const wording = {
  archive: {
    action: "Archive",
    done: "Archived",
    text: "The definition and the history of an archived flag are kept, and you can unarchive it.",
  },
  unarchive: { action: "Unarchive", done: "Unarchived", text: "An unarchived flag has the targeting that it had before." },
  delete: {
    action: "Delete",
    done: "Deleted",
    text: "The usage data of a deleted flag is erased.",
  },
};

/** Usage shows what a dry run reports. The server limits its warnings, so the flags that may be in use are also listed in full. */
function Usage({ env, checked }: { env: string; checked: FlagReceiptJson | undefined }) {
  if (!checked) {
    return null; // the effect below shows that the dry run is pending, or why it has failed
  }
  const uses = Object.entries(checked.inUse ?? {}).sort();
  const warnings = warningsOf(checked.receipt);
  // Deleting an archived flag changes no result, so its use is no warning.
  const reasons = warnings.length > 0 ? warnings : uses.slice(0, 10).map(([, message]) => ({ message }));
  return (
    <>
      {uses.length === 0 && <Fact icon="check">No use was reported in {env} in the last 24 hours.</Fact>}
      {uses.length > 0 && checked.keys?.[1] && (
        <Fact icon="warn">
          <b>May be in use in {env}:</b> {uses.map(([key]) => key).join(", ")}
        </Fact>
      )}
      {reasons.map((reason) => (
        <Fact key={reason.message} icon="warn">
          <b>{env}:</b> {describeWarning(reason)}
        </Fact>
      ))}
    </>
  );
}

/** removeFlags opens the dialog with the environment current selected. It calls done when all selected environments have succeeded. */
export function removeFlags(removal: Removal, current: string, keys: string[], done?: () => void): void {
  const words = wording[removal];
  const [isDeletion, archived] = [removal === "delete", removal === "archive"];
  const subject = keys.length === 1 ? (keys[0] ?? "") : `${keys.length} flags`;
  const comment = signal("");
  const bulk = createBulkWrite(current, keys, {
    verb: isDeletion ? "flag.delete" : "flag.archive",
    done: words.done,
    only: isDeletion ? undefined : [(flag) => Boolean(flag.archived) !== archived, archived ? "Already archived" : "Not archived"],
  });
  /** The last dry run of each environment. */
  const checks = signal<Record<string, FlagReceiptJson | undefined>>({});
  /** The dry runs that were on the screen at the last click. A use that is found after a click is not confirmed by it. */
  let confirmed = checks.value;
  const send = (env: string, fields: { write: WriteOptionsJson; confirmedKeys?: string[]; baseRevision?: string }) => {
    const [request, title] = [{ ...bulk.selectionIn(env), ...fields }, `${words.action} ${subject}`];
    return isDeletion ? write("FlagService/Delete", request, title) : write("FlagService/SetArchived", { ...request, archived }, title);
  };
  const check = async (env: string) => {
    const keep = (checked?: FlagReceiptJson) => (checks.value = { ...checks.value, [env]: checked });
    const checked = await send(env, { write: { dryRun: true } }).catch((e: unknown) => {
      keep(undefined);
      throw e;
    });
    keep(checked);
    return keys.length > 1 ? namingFlags(checked) : checked;
  };
  const remove = async (env: string) => {
    const confirmedKeys = Object.keys(confirmed[env]?.inUse ?? {});
    const written = await send(env, { confirmedKeys, baseRevision: bulk.baseRevisionOf(env), write: { comment: comment.value.trim() } });
    if (isDeletion && !written.proposed) {
      written.keys?.forEach((key) => keepDraft(env, key, undefined));
    }
    return written;
  };
  openDialog({
    title: `${words.action} ${subject}?`,
    effect: () => (
      <>
        {removal !== "unarchive" && (
          <ul class="facts" aria-label="Usage" aria-live="polite">
            {bulk.pending().map((env) => (
              <Usage key={env} env={env} checked={checks.value[env]} />
            ))}
          </ul>
        )}
        <EnvironmentEffects envs={bulk.pending()} dryRun={check} />
      </>
    ),
    text: words.text,
    wide: true,
    danger: isDeletion,
    confirm: isDeletion ? subject : undefined,
    more: () => (
      <>
        {keys.length > 1 && (
          <p class="small key-list">
            <PagedNames names={keys} pageSize={50} />
          </p>
        )}
        {bulk.render()}
        <TextField id="removal-reason" label="Reason" value={comment.value} change={(text) => (comment.value = text)} />
      </>
    ),
    get action() {
      const proposed = bulk.pending().filter(isProtected).length;
      const label =
        proposed === 0 ? words.action : proposed === bulk.pending().length ? `Propose to ${removal}` : `${words.action} and propose`;
      return actionOrRetry(label, bulk.outcomes.value);
    },
    shows: () => {
      confirmed = checks.value;
      return bulk.shows();
    },
    act: async () => {
      await bulk.save(`${words.done} ${subject}`, remove);
      done?.();
    },
  });
}
