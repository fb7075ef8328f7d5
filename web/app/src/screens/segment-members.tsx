// Looks up a key in a segment, and pages through the keys of a segment of any size.
import { useMemo, useState } from "preact/hooks";
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";
import { screen } from "../address";
import { counted } from "../format";
import { listNames, type MemberList } from "../member-edit";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { dryRun, isProtected, reportWrite, write } from "../write";
import { WriteEffect } from "./effect";

const pageSize = 20;

/** Membership answers whether the saved segment contains exactly this key. */
function Membership({ segment, member }: { segment: SegmentJson; member: string }) {
  const list = useMemo(() => (["include", "exclude"] as const).find((name) => segment[name]?.includes(member)), [segment, member]);
  const dependsOnRules = !list && Boolean(segment.rules?.length);
  return (
    <p class="note">
      <Icon name={list === "include" ? "check" : "minus"} />
      <span>
        <code>{member}</code>{" "}
        {list === "include" ? <b>is in the segment.</b> : dependsOnRules ? <b>is in neither list.</b> : <b>is not in the segment.</b>}
        {list === "exclude" && " It is excluded, whatever the rules match."}
        {dependsOnRules && (
          <>
            {" "}
            A rule can still include it, depending on the user's attributes: <a href={screen({ at: "try" })}>view as that user</a>.
          </>
        )}
      </span>
    </p>
  );
}

function confirmRemoval(env: string, state: SegmentStateJson, list: MemberList, member: string, reload: () => Promise<unknown>): void {
  const { segment = {}, revision } = state;
  const edit = { environment: env, key: segment.key, remove: [member] };
  const put = () => ({
    environment: env,
    segment: { ...segment, exclude: segment.exclude?.filter((key) => key !== member) },
    write: { expectedRevision: revision },
  });
  openDialog({
    title: `Remove ${member}?`,
    effect: () => (
      <WriteEffect dryRun={() => (list === "include" ? dryRun("SegmentService/EditMembers", edit) : dryRun("SegmentService/Put", put()))} />
    ),
    text: `The key is removed from the ${listNames[list]} keys of ${segment.key} in ${env}.`,
    action: isProtected(env) ? "Propose" : "Remove",
    act: async () => {
      const title = `Remove a key: segment ${segment.key}`;
      const { receipt } = await (list === "include"
        ? write("SegmentService/EditMembers", edit, title)
        : write("SegmentService/Put", put(), title));
      reportWrite(receipt, `Removed: ${member}`);
      await reload();
    },
  });
}

interface Props {
  env: string;
  state: SegmentStateJson;
  /** Lists the keys. A small segment shows them in its editor instead. */
  paged: boolean;
  /** Runs an action that writes the segment, unless there are unsaved edits. */
  whenSaved: (action: () => void) => void;
  reload: () => Promise<unknown>;
}

export function MemberSearch({ env, state, paged, whenSaved, reload }: Props) {
  const [{ text, page }, setSearch] = useState({ text: "", page: 0 });
  const segment = state.segment ?? {};
  const term = text.trim();
  const [included = [], excluded = []] = useMemo(() => {
    const lower = term.toLowerCase();
    return [segment.include ?? [], segment.exclude ?? []].map((keys) =>
      term && paged ? keys.filter((key) => key.toLowerCase().includes(lower)) : keys,
    );
  }, [segment, term, paged]);
  const total = included.length + excluded.length;
  const lastPage = Math.max(0, Math.ceil(total / pageSize) - 1);
  const current = Math.min(page, lastPage);
  const from = current * pageSize;
  const rows = Array.from({ length: Math.min(pageSize, total - from) }, (_, n): [MemberList, string] => {
    const i = from + n;
    return i < included.length ? ["include", included[i] ?? ""] : ["exclude", excluded[i - included.length] ?? ""];
  });
  const pageButton = (label: string, to: number) => (
    <button class="btn" type="button" aria-disabled={to === current} onClick={() => setSearch({ text, page: to })}>
      {label}
    </button>
  );
  return (
    <div class="stack" onKeyDown={(e) => e.key === "Enter" && e.target instanceof HTMLInputElement && e.preventDefault()}>
      <TextField
        id="filter"
        label={paged ? "Find a key, or a part of one" : "Find a key"}
        spellcheck={false}
        value={text}
        change={(next) => setSearch({ text: next, page: 0 })}
      />
      <div aria-live="polite">{term && <Membership segment={segment} member={term} />}</div>
      {paged && total > 0 && (
        <>
          <table class="table members">
            <thead>
              <tr>
                <th scope="col">Key</th>
                <th scope="col">List</th>
                <th scope="col">
                  <span class="hide">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {rows.map(([list, member]) => (
                <tr key={member}>
                  <th scope="row">
                    <code>{member}</code>
                  </th>
                  <td>{listNames[list]}</td>
                  <td class="num">
                    <ActionButton
                      verb="segment.put"
                      env={env}
                      of={segment}
                      class="btn quiet"
                      label={`Remove ${member}`}
                      onClick={() => whenSaved(() => confirmRemoval(env, state, list, member, reload))}
                    >
                      Remove
                    </ActionButton>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          <nav class="head" aria-label="Pages">
            <span class="muted small">
              {(from + 1).toLocaleString("en")} to {(from + rows.length).toLocaleString("en")} of{" "}
              {counted(total, term ? "matching key" : "key")}
            </span>
            <div class="btns">
              {pageButton("First", 0)}
              {pageButton("Previous", Math.max(0, current - 1))}
              {pageButton("Next", Math.min(lastPage, current + 1))}
              {pageButton("Last", lastPage)}
            </div>
          </nav>
        </>
      )}
    </div>
  );
}
