// The search in the top bar. It finds screens, flags, segments and experiments of the selected environment, and what lists a customer's key.
import { useEffect, useMemo, useState } from "preact/hooks";
import { navigate, screen } from "../shared/address";
import { api } from "../server/api";
import { matcher, rowsOf, type Searchable } from "../shared/flag-rows";
import { readAllPages } from "../server/pages";
import { Icon } from "../parts/basics";
import { showMoreLabel, usePageLimit } from "../parts/paged";
import { screens } from "./screen-table";
import { currentEnv, environments, flags } from "../server/store";

interface Result {
  kind: string;
  label: string;
  href: string;
}

type Candidate = Result & Searchable;

/** candidate returns a result whose label and description the search matches. */
const candidate = (kind: string, label = "", about = "", href = ""): Candidate => ({
  kind,
  label,
  href,
  text: `${label} ${about}`.toLowerCase(),
});

/** The number of results of each kind that are shown at first. */
const pageSize = 6;

/** findResults matches as the flag list does. Exact labels come first, then prefixes, then other matches of the label, then the rest. */
function findResults(candidates: Candidate[], wanted: string): Result[] {
  const matches = matcher(wanted);
  const rank = ({ label }: Result) => {
    const name = label.toLowerCase();
    return [name === wanted, name.startsWith(wanted), matches({ text: name }), true].indexOf(true);
  };
  return candidates
    .filter(matches)
    .map((result) => ({ result, rank: rank(result) }))
    .sort((a, b) => a.rank - b.rank)
    .map((r) => r.result);
}

function firstOfEachKind(results: Result[], limit: number): Result[] {
  const counts = new Map<string, number>();
  return results.filter(({ kind }) => (counts.set(kind, (counts.get(kind) ?? 0) + 1).get(kind) ?? 0) <= limit);
}

/** The option that shows more results has this in place of a URL. */
const showMoreHref = "#more";

/** useRemote returns the segments and experiments, which the store does not hold. */
function useRemote(env: string, wanted: string): { results: Candidate[]; failed: boolean } {
  const [found, setFound] = useState({ env, results: [] as Candidate[], failed: false });
  useEffect(() => {
    if (!wanted) {
      return undefined;
    }
    const request = new AbortController();
    const put = (results: Candidate[], failed: boolean) => request.signal.aborted || setFound({ env, results, failed });
    Promise.all([
      // The server matches one term, and findResults the others.
      readAllPages((pageToken) =>
        api.read("SegmentService/List", { environment: env, query: wanted.split(/\s/)[0], pageToken }, request.signal),
      ),
      api.read("ExperimentService/List", { environment: env }, request.signal),
    ]).then(
      ([pages, { experiments = [] }]) =>
        put(
          [
            ...pages
              .flatMap((page) => page.segments ?? [])
              .flatMap(({ state }) => state?.segment ?? [])
              .map((s) => candidate("segment", s.key, s.name, screen({ segment: s.key }))),
            ...experiments.map((x) => candidate("experiment", x.key, x.name, screen({ experiment: x.key }))),
          ],
          false,
        ),
      () => put([], true),
    );
    return () => request.abort();
  }, [env, wanted]);
  return found.env === env ? found : { results: [], failed: false };
}

async function mentionResults(env: string, key: string, signal: AbortSignal): Promise<Result[]> {
  const { flags, segments, otherCase } = await (await import("../flags/mentions")).findMentions(env, key, signal);
  const result = (kind: string, label = "") => ({
    kind: `${kind} that lists ${key}${otherCase ? " in another case" : ""} in ${env}`,
    label,
    href: screen({ env, [kind]: label }),
  });
  return [...flags.map((f) => result("flag", f)), ...segments.map((s) => result("segment", s))];
}

/**
 * useMentions returns the flags and segments of all environments that list a key, those of env first. It waits for a pause in typing,
 * because the server reads every segment.
 */
function useMentions(env: string, key: string): { results: Result[]; failed?: boolean; pending?: true } {
  const [found, setFound] = useState({ env, key, results: [] as Result[], failed: false });
  useEffect(() => {
    const request = new AbortController();
    const put = (results: Result[], failed: boolean) => request.signal.aborted || setFound({ env, key, results, failed });
    const all = new Set([env, ...environments.value.map((e) => e.key ?? "")]);
    const load = () =>
      Promise.all([...all].map((environment) => mentionResults(environment, key, request.signal))).then(
        (results) => put(results.flat(), false),
        () => put([], true),
      );
    const timer = key ? setTimeout(() => void load(), 200) : undefined;
    return () => {
      request.abort();
      clearTimeout(timer);
    };
  }, [env, key]);
  return found.env === env && found.key === key ? found : { results: [], pending: true };
}

function localCandidates(env: string): Candidate[] {
  return [
    ...rowsOf(flags.value, [env]).map((row) => ({ ...row, kind: "flag", label: row.key, href: screen({ flag: row.key }) })),
    ...screens.map((s) => candidate("screen", s.label, s.about, screen({ at: s.name }))),
  ];
}

export function Search() {
  const [text, setText] = useState("");
  const [open, setOpen] = useState(false);
  const [chosen, setChosen] = useState(""); // by URL, so that results that arrive later do not move the selection
  const wanted = text.trim().toLowerCase();
  const remote = useRemote(currentEnv(), wanted);
  const mentions = useMentions(currentEnv(), text.trim());
  const isSearching = Boolean(wanted) && open;
  const local = useMemo(() => (isSearching ? localCandidates(currentEnv()) : []), [isSearching, currentEnv(), flags.value]);
  const [limit, raiseLimit] = usePageLimit(pageSize, wanted);
  const found = isSearching
    ? [...new Map([...findResults([...local, ...remote.results], wanted), ...mentions.results].map((r) => [r.href, r])).values()]
    : [];
  const shown = firstOfEachKind(found, limit);
  const results = isSearching
    ? [
        ...shown,
        ...(shown.length < found.length ? [{ kind: "", label: showMoreLabel(found.length - shown.length), href: showMoreHref }] : []),
        { kind: "list", label: `Filter flags by “${text.trim()}”`, href: screen({ find: text.trim() }) },
      ]
    : [];
  const active = Math.max(
    results.findIndex((r) => r.href === chosen),
    0,
  );
  useEffect(() => document.getElementById(`search-result-${active}`)?.scrollIntoView({ block: "nearest" }), [chosen]);
  const go = (result: Result | undefined) => {
    if (result?.href === showMoreHref) {
      setChosen(found.find((r) => !shown.includes(r))?.href ?? "");
      raiseLimit();
    } else if (result) {
      setText("");
      navigate(result.href);
      document.getElementById("main")?.focus({ preventScroll: true });
    }
  };
  const onKeyDown = (e: KeyboardEvent) => {
    if (e.key === "ArrowDown" || e.key === "ArrowUp") {
      e.preventDefault();
      setChosen(results.at((active + (e.key === "ArrowDown" ? 1 : -1)) % results.length)?.href ?? "");
    } else if (e.key === "Enter" && !e.isComposing) {
      go(results[active]);
    }
  };
  return (
    <div class="find" role="search" aria-label="Everything">
      <Icon name="search" />
      <input
        id="go-to"
        type="text"
        role="combobox"
        aria-label="Search"
        aria-expanded={results.length > 0}
        aria-controls="search-results"
        aria-activedescendant={results.length > 0 ? `search-result-${active}` : undefined}
        placeholder="Search"
        autocomplete="off"
        value={text}
        onInput={(e) => {
          setText(e.currentTarget.value);
          setChosen("");
        }}
        onKeyDown={onKeyDown}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
      />
      <kbd>Ctrl K</kbd>
      {/* Pressing the mouse must not take the focus from the field, which would close the list before the click. */}
      <div class="search-results" hidden={results.length === 0} onMouseDown={(e) => e.preventDefault()}>
        <ul id="search-results" role="listbox" aria-label="Search results">
          {results.map((r, i) => (
            <li key={r.href} id={`search-result-${i}`} role="option" aria-selected={i === active} onClick={() => go(r)}>
              <span>{r.label}</span> <span class="muted small">{r.kind}</span>
            </li>
          ))}
        </ul>
        {mentions.pending && (
          <p class="muted small" role="status">
            Searching targets and segments…
          </p>
        )}
        {(remote.failed || mentions.failed) && <p class="muted small">Segments, experiments and targets could not be searched.</p>}
      </div>
    </div>
  );
}
