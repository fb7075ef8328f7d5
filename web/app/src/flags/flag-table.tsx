// The table of the flag list. It is virtualized to handle thousands of flags.
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { href, navigate, screen } from "../shared/address";
import { draftOf } from "./draft";
import { experimentOf, lastChangeOf, type Row, statusOf, targetingOf } from "../shared/flag-rows";
import { ActionButton } from "../parts/act";
import { attributionText, authorNames } from "../parts/attribution";
import { Ago, Icon } from "../parts/basics";
import { PlannedMark } from "./planned-labels";
import { StatusLabel } from "./status-label";
import { withoutAdvice } from "../rollouts/request-findings";
import { hasFlagActions } from "../shared/permissions";
import { currentEnv, flags, rollouts } from "../server/store";
import { isKillable, kill, UnkillButton } from "./switch-actions";

function statusText(state: FlagStateJson): string {
  const { kind, text } = statusOf(state);
  return `${kind} ${text}`;
}

/** differsBetween reports whether two environments both have a flag, with different targeting, status or overrides. */
export function differsBetween(key: string, env: string, other: string | undefined): boolean {
  const [a, b] = [flags.value.get(env)?.get(key), flags.value.get(other ?? "")?.get(key)];
  return Boolean(other && a?.flag && b?.flag && (targetingOf(a.flag) !== targetingOf(b.flag) || statusText(a) !== statusText(b)));
}

/** The number of lines that are rendered above and below the viewport. */
const overscan = 6;

/** useVisible virtualizes the list: only visible lines are rendered, and spacer rows replace the others. */
function useVisible(lines: Row[]) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [at, setAt] = useState({ first: 0, count: 40, height: 56 });
  const measure = () => {
    const top = body.current?.getBoundingClientRect().top ?? 0;
    const height = body.current?.querySelector("tr.flag")?.getBoundingClientRect().height ?? 56;
    const next = {
      first: Math.max(0, Math.floor(-top / height) - overscan),
      count: Math.ceil(innerHeight / height) + 2 * overscan,
      height,
    };
    setAt((now) => (now.first === next.first && now.count === next.count && now.height === next.height ? now : next));
  };
  useLayoutEffect(measure, [lines.length]);
  useEffect(() => {
    addEventListener("scroll", measure, { passive: true, capture: true }); // the table may scroll in its own box
    addEventListener("resize", measure);
    return () => {
      removeEventListener("scroll", measure, { capture: true });
      removeEventListener("resize", measure);
    };
  }, []);
  const first = Math.min(at.first, Math.max(0, lines.length - at.count));
  return {
    body,
    first,
    shown: lines.slice(first, first + at.count),
    above: first * at.height,
    below: Math.max(0, lines.length - first - at.count) * at.height,
  };
}

// Avoid colspan: narrow screens hide some columns, and a cell that spans them would take width from the key column.
const Gap = ({ height }: { height: number }) =>
  height > 0 ? (
    <tr class="gap" aria-hidden="true">
      <td>
        <svg width="1" height={height} />
      </td>
    </tr>
  ) : null;

/** Progress links to the flag's running rollout or experiment, and is highlighted if the rollout needs an operator. */
function Progress({ flag }: { flag: string }) {
  const r = rollouts.value.get(currentEnv())?.find((x) => x.flag === flag);
  const experiment = experimentOf(flags.value.get(currentEnv())?.get(flag) ?? {});
  if (experiment && !r) {
    return (
      <a class="badge live" href={screen({ experiment })} title="Experiment">
        <Icon name="experiment" />
        <span class="hide">experiment</span>
      </a>
    );
  }
  return r ? (
    <a class={r.needsHuman ? "badge wait" : "badge live"} href={screen({ rollout: r.id })} title={withoutAdvice(r.summary)}>
      <Icon name={r.phase === "paused" ? "pause" : "rollout"} />
      <span class={r.phase === "paused" ? undefined : "hide"}>{r.hold ? "held" : r.phase === "paused" ? "paused" : "rollout"}</span>
    </a>
  ) : null;
}

/** The number of characters at the end of a long key that are never cut, because similar keys usually differ there. */
const keyTail = 10;

/** A longer key might not fit on two lines, so it gets one line and is cut before its tail. */
const maxWrappedKey = 48;

function KeyLink({ flag }: { flag: string }) {
  return flag.length <= maxWrappedKey ? (
    <a class={flag.length > 2 * keyTail ? "long-key" : undefined} href={screen({ flag })} title={flag}>
      {flag}
    </a>
  ) : (
    <a class="long-key" href={screen({ flag })} title={flag} aria-label={flag}>
      <span>{flag.slice(0, -keyTail)}</span>
      {flag.slice(-keyTail)}
    </a>
  );
}

function StatusCell({ flag, env }: { flag: string; env: string }) {
  const state = flags.value.get(env)?.get(flag);
  return (
    <td class={env === currentEnv() ? "env here" : "env"}>
      <span class="gets">
        {state ? (
          <StatusLabel state={state} />
        ) : (
          <span class="muted" title={flags.value.has(env) ? `Not defined in ${env}` : undefined}>
            <span aria-hidden="true">{flags.value.has(env) ? "–" : "…"}</span>
            <span class="hide">{flags.value.has(env) ? "not defined" : "loading"}</span>
          </span>
        )}
        {env === currentEnv() && <Progress flag={flag} />}
        {env === currentEnv() && <PlannedMark env={env} flag={flag} />}
      </span>
    </td>
  );
}

function KillButton({ flag: key }: { flag: string }) {
  const env = currentEnv();
  const { flag, killed } = flags.value.get(env)?.get(key) ?? {};
  if (killed) {
    return <UnkillButton env={env} flag={flag} inRow />;
  }
  return !isKillable(flag) ? null : (
    <ActionButton verb="flag.kill" env={env} of={flag} class="btn quiet row-kill" label={`Kill ${key}`} onClick={() => kill(env, [key])}>
      <Icon name="stop" />
      Kill
    </ActionButton>
  );
}

interface Props {
  lines: Row[];
  keys: string[];
  columns: string[];
  /** The sorted column, with a leading minus if it descends. */
  sort: string;
  selected: ReadonlySet<string>;
  select: (keys: string[], on: boolean) => void;
  /** Replaces the names of flags, by key. */
  notes?: ReadonlyMap<string, string>;
}

const maxTags = 2;

/** Two tags are shown only if they have at most this many characters together. */
const maxTagCharacters = 16;

/** Tags shows the first tags, and counts the others. */
function Tags({ tags }: { tags: string[] }) {
  const shown = tags.slice(0, tags.slice(0, maxTags).join("").length > maxTagCharacters ? 1 : maxTags);
  return (
    <span class="row-tags" title={tags.join(", ")}>
      {shown.map((tag) => (
        <span key={tag} class="tag">
          {tag}
        </span>
      ))}
      {tags.length > shown.length && <span class="tag more">+{tags.length - shown.length}</span>}
    </span>
  );
}

const lettersOf = (text: string) => text.toLowerCase().replace(/[\s._-]/g, "");

function FlagRow({ row: { key, state }, columns, selected, select, notes }: Props & { row: Row }) {
  const { name, description, owner, tags = [] } = state.flag ?? {};
  const note = notes?.get(key) ?? (name && lettersOf(name) !== lettersOf(key) ? name : description);
  const change = lastChangeOf(state);
  const write = change.actor && change;
  return (
    <tr class={selected.has(key) ? "flag selected" : "flag"}>
      <th scope="row">
        <div class="flag-name">
          {hasFlagActions() && (
            <label class="select-row">
              <input
                type="checkbox"
                aria-label={`Select ${key}`}
                checked={selected.has(key)}
                onChange={(e) => select([key], e.currentTarget.checked)}
              />
            </label>
          )}
          <div class="flag-key">
            <KeyLink flag={key} />
            {draftOf(currentEnv(), key) && <span class="badge wait">unsaved</span>}
          </div>
          {(note || tags.length > 0) && (
            <div class="muted flag-note">
              {note && <span title={note}>{note}</span>}
              {tags.length > 0 && <Tags tags={tags} />}
            </div>
          )}
        </div>
      </th>
      {columns.map((env) => (
        <StatusCell key={env} flag={key} env={env} />
      ))}
      <td class="owner" title={owner}>
        {owner}
      </td>
      <td class="last">
        <div class="when">
          <div>
            <Ago at={change.at} /> {change.at && "ago"}
          </div>
          <span title={write && attributionText(write)}>
            {write && (write.origin ? <a href={screen({ review: write.origin.changeId })}>{authorNames(write)}</a> : authorNames(write))}
          </span>
        </div>
      </td>
      <td class="num">
        <KillButton flag={key} />
      </td>
    </tr>
  );
}

/** SortHeader sorts by its column on a click, and reverses the order on the next. Times start with the newest. */
function SortHeader({
  column,
  sort,
  kind,
  label,
  children,
}: {
  column: string;
  sort: string;
  kind?: string;
  label: string;
  children?: ComponentChildren;
}) {
  const first = column === "changed" ? `-${column}` : column;
  const next = sort === column ? `-${column}` : sort === `-${column}` ? column : first;
  return (
    <th scope="col" class={kind} aria-sort={sort === column ? "ascending" : sort === `-${column}` ? "descending" : undefined}>
      <div>
        {children}
        <button
          class="sort"
          type="button"
          title={`Sort by ${label}`}
          onClick={() => navigate(href({ sort: next === "key" ? undefined : next }), true)}
        >
          {label}
        </button>
      </div>
    </th>
  );
}

export function FlagTable(props: Props) {
  const { lines, keys, columns, sort, selected, select } = props;
  const { body, first, shown, above, below } = useVisible(lines);
  const count = selected.size === 0 ? 0 : keys.filter((key) => selected.has(key)).length;
  return (
    <div class={columns.length > 4 ? "scroll many-envs" : undefined}>
      <table class="table flags">
        <caption class="hide">Flags and their status in each environment</caption>
        <colgroup>
          <col class="c-key" />
          {columns.map((env) => (
            <col key={env} class={env === currentEnv() ? "c-here" : "c-env"} />
          ))}
          <col class="c-owner" />
          <col class="c-when" />
          <col class="c-act" />
        </colgroup>
        <thead>
          <tr>
            <SortHeader column="key" sort={sort} label="Flag">
              {hasFlagActions() && (
                <label class="select-row">
                  <input
                    type="checkbox"
                    aria-label={`Select all ${keys.length.toLocaleString("en")}`}
                    checked={count === keys.length}
                    indeterminate={count > 0 && count < keys.length}
                    onChange={(e) => select(keys, e.currentTarget.checked)}
                  />
                </label>
              )}
            </SortHeader>
            {columns.map((env) => (
              <SortHeader key={env} column={`env:${env}`} sort={sort} kind={env === currentEnv() ? "env here" : "env"} label={env} />
            ))}
            <SortHeader column="owner" sort={sort} kind="owner" label="Owner" />
            <SortHeader column="changed" sort={sort} kind="last" label="Last change" />
            <th scope="col">
              <span class="hide">Kill</span>
            </th>
          </tr>
        </thead>
        <tbody ref={body}>
          <Gap height={above} />
          {shown.map((row, i) => (
            <FlagRow key={first + i} {...props} row={row} />
          ))}
          <Gap height={below} />
        </tbody>
      </table>
    </div>
  );
}
