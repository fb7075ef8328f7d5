// A flag or segment in the Activity timeline, with its diff and the actions that undo its changes.
import type { ComponentChildren } from "preact";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import { screen } from "../shared/address";
import { decodeRecord } from "../shared/diff";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { When } from "../parts/basics";
import { onDemand, toast } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { StatusLabel } from "../flags/status-label";
import { environment, flags } from "../server/store";
import { UnkillButton } from "../flags/switch-actions";
import { loadVersions, type ObjectRef } from "../shared/versions";
import { confirmRestore, UndoButton } from "./restore";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";

/** loadEnds returns the version that was current at a revision, and the version at endRevision, which defaults to the newest. */
async function loadEnds(object: ObjectRef, revision: string, endRevision?: string) {
  const [[earlier], [current]] = await Promise.all([loadVersions(object, 1, revision), loadVersions(object, 1, endRevision)]);
  return { earlier, current };
}

function NetDiff({ object, revision, endRevision, created }: { object: ObjectRef } & DefinitionChange) {
  const load = async () => {
    const { earlier, current } = await loadEnds(object, revision, endRevision);
    return { known: created || Boolean(earlier), before: decodeRecord(earlier?.record), after: decodeRecord(current?.record) };
  };
  const ends = useLoaded(load, JSON.stringify([object, revision, endRevision]), environment.value?.declaredRevision);
  return (
    <>
      <LoadState of={ends} what="the diff" />
      {ends.data &&
        (ends.data.known ? (
          <Diff kind={object.kind} before={ends.data.before} after={ends.data.after} />
        ) : (
          <p class="muted">The earlier version is no longer retained.</p>
        ))}
    </>
  );
}

async function revertObject(object: ObjectRef, revision: string): Promise<void> {
  const { earlier, current } = await loadEnds(object, revision);
  if (!earlier?.record || !current) {
    toast.value = { text: `${object.key} cannot be reverted: its earlier version is no longer retained.`, harm: true };
  } else if (earlier.record === current.record) {
    toast.value = { text: `The definition of ${object.key} is the same as at the start of the range.` };
  } else {
    confirmRestore(object, current, earlier);
  }
}

/** What happened to a definition within the range. */
export interface DefinitionChange {
  /** The revision before the change. */
  revision: string;
  /** The last revision in a range that has an end. Later changes may exist, so such a change is not offered for a revert. */
  endRevision?: string;
  created: boolean;
}

/** definitionChange looks an object up in the plan of a revert, which deletes what was created. */
export function definitionChange(plan: DiffRevertResponseJson | undefined, { kind, key }: ObjectRef): DefinitionChange | undefined {
  const change = plan?.changes?.find((c) => c.object === kind && c.key === key);
  return change && { revision: plan?.selectedRevision ?? "0", created: change.action === "delete" };
}

export function RevertButton({ object, change, named }: { object: ObjectRef; change: DefinitionChange | undefined; named?: boolean }) {
  const state = object.kind === "flag" ? flags.value.get(object.env)?.get(object.key) : undefined;
  return change && !change.created && !change.endRevision ? (
    <ActionButton
      verb={`${object.kind}.restore`}
      env={object.env}
      of={state?.flag}
      class={named ? "btn" : "btn quiet"}
      label={`Revert ${object.key}`}
      onClick={() => onDemand(() => revertObject(object, change.revision))}
    >
      Revert {named && <span class="variant">{object.key}</span>}
    </ActionButton>
  ) : null;
}

interface Props {
  object: ObjectRef;
  change: DefinitionChange | undefined;
  /** The time of the latest change. */
  at: string | undefined;
  /** Renders the object's events, of which there are count. */
  details?: (() => ComponentChildren) | false;
  count?: number;
  /** Highlights the row, because its latest change is a rollback, a revert or a kill. */
  reversal?: boolean;
  /** The latest event, if undoing it differs from a revert of the whole range. */
  undoable?: AuditRowJson;
  children: ComponentChildren;
}

export function ChangedObject({ object, at, change, details, count = 0, reversal, undoable, children }: Props) {
  const { kind, env, key } = object;
  const state = kind === "flag" ? flags.value.get(env)?.get(key) : undefined;
  return (
    <li class={reversal ? "reversal" : undefined}>
      {at ? <When at={at} /> : <span />}
      <article aria-label={`${kind} ${key}`}>
        <header>
          <h3>
            <a href={screen({ [kind]: key })}>{key}</a>
          </h3>
          {state ? <StatusLabel state={state} /> : <span class="tag">{kind}</span>}
        </header>
        <div class="what">
          {children}
          {(details || change) && (
            <Disclosure
              summary={
                <span class="muted">
                  {[details && counted(count, "event"), change && (details ? "diff" : "Diff")].filter(Boolean).join(" and ")}
                </span>
              }
              details={() => (
                <>
                  {change && <NetDiff object={object} {...change} />}
                  {details && details()}
                </>
              )}
            />
          )}
        </div>
        <div class="btns">
          {undoable && <UndoButton object={object} event={undoable} />}
          <RevertButton object={object} change={change} />
          {state?.killed && <UnkillButton env={env} flag={state.flag} inRow />}
        </div>
      </article>
    </li>
  );
}
