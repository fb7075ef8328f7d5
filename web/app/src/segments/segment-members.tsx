// Looks up a key in a segment, and pages through the keys of a segment of any size.
import { useMemo, useState } from "preact/hooks";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { screen } from "../shared/address";
import { counted } from "../shared/format";
import { formatInstant } from "../shared/local-time";
import type { MemberList } from "./member-edit";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { isReadOnly } from "../shared/permissions";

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

interface Props {
  env: string;
  /** The draft, or else the saved segment. */
  segment: SegmentJson;
  saved: SegmentJson;
  remove: (list: MemberList, member: string) => void;
  editEnd: (member: string, current: string | undefined) => void;
}

/** unsavedKeys returns the keys that the draft adds to either list. */
function unsavedKeys(draft: SegmentJson, saved: SegmentJson): Set<string> {
  const addedTo = (list: MemberList) => {
    const known = new Set(saved[list]);
    return draft[list]?.filter((key) => !known.has(key)) ?? [];
  };
  return new Set((["include", "exclude"] as const).filter((list) => draft[list] !== saved[list]).flatMap(addedTo));
}

export function Members({ env, segment, saved, remove, editEnd }: Props) {
  const [{ text, page }, setSearch] = useState({ text: "", page: 0 });
  const term = text.trim();
  const { include, exclude } = segment;
  const unsaved = useMemo(() => unsavedKeys(segment, saved), [include, exclude, saved]);
  const excluded = useMemo(() => new Set(exclude), [exclude]);
  const ends = new Map(Object.entries(segment.until ?? {}));
  const savedEnds = new Map(Object.entries(saved.until ?? {}));
  const matching = useMemo(() => {
    const lower = term.toLowerCase();
    const others = (include ?? []).concat(exclude ?? []).filter((key) => !unsaved.has(key));
    // The keys that end soonest come first. The saved dates decide, so that no row moves while it is edited.
    const endOf = (key: string) => Date.parse(savedEnds.get(key) ?? "");
    const dated = others.filter((key) => savedEnds.has(key)).sort((a, b) => endOf(a) - endOf(b));
    return [...unsaved, ...dated]
      .concat(others.filter((key) => !savedEnds.has(key)))
      .filter((key) => !term || key.toLowerCase().includes(lower));
  }, [unsaved, term]);
  const total = matching.length;
  if (!include?.length && !exclude?.length) {
    return <p class="muted">No keys yet.{!isReadOnly(env) && " Add keys, or match users with a rule."}</p>;
  }
  const lastPage = Math.max(0, Math.ceil(total / pageSize) - 1);
  const current = Math.min(page, lastPage);
  const from = current * pageSize;
  const rows = matching.slice(from, from + pageSize).map((key): [MemberList, string] => [excluded.has(key) ? "exclude" : "include", key]);
  const pageButton = (label: string, to: number) => (
    <button class="btn" type="button" aria-disabled={to === current} onClick={() => setSearch({ text, page: to })}>
      {label}
    </button>
  );
  return (
    <div class="stack" onKeyDown={(e) => e.key === "Enter" && e.target instanceof HTMLInputElement && e.preventDefault()}>
      <div class="find">
        <Icon name="search" />
        <input
          id="filter"
          type="search"
          aria-label="Find a key"
          placeholder="Find a key"
          autocomplete="off"
          spellcheck={false}
          value={text}
          onInput={(e) => setSearch({ text: e.currentTarget.value, page: 0 })}
        />
      </div>
      <div aria-live="polite">
        {term && !unsaved.has(term) && (total === 0 || lastPage > 0 || matching.includes(term)) && (
          <Membership segment={saved} member={term} />
        )}
      </div>
      {total > 0 && (
        <>
          <table class="table members">
            <thead>
              <tr>
                <th scope="col">Key</th>

                <th scope="col">Ends</th>
                <th scope="col">
                  <span class="hide">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {rows.map(([list, member]) => (
                <tr key={member}>
                  <th scope="row">
                    <code>{member}</code> {list === "exclude" && <span class="tag">excluded</span>}{" "}
                    {(unsaved.has(member) || ends.get(member) !== savedEnds.get(member)) && <span class="badge live">not saved</span>}
                  </th>

                  <td>
                    {isReadOnly(env) && ends.has(member) && formatInstant(ends.get(member) ?? "")}
                    <ActionButton
                      verb="segment.put"
                      env={env}
                      of={saved}
                      class={ends.has(member) ? "link" : "link undated"}
                      onClick={() => editEnd(member, ends.get(member))}
                    >
                      {ends.has(member) ? formatInstant(ends.get(member) ?? "") : "Set end date"}
                      <span class="hide"> for {member}</span>
                    </ActionButton>
                  </td>
                  <td class="num">
                    <ActionButton
                      verb="segment.put"
                      env={env}
                      of={saved}
                      class="btn quiet"
                      label={`Remove ${member}`}
                      onClick={() => remove(list, member)}
                    >
                      Remove
                    </ActionButton>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          {lastPage > 0 && (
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
          )}
        </>
      )}
    </div>
  );
}
