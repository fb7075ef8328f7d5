// The results of all flags for one user, with their filters.
import { useMemo } from "preact/hooks";
import type { EvaluationJson } from "../api/hoist/v1/evaluation_pb";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { query, screen, setParameter } from "../shared/address";
import { describeReason } from "./context";
import { matcher, type Row, rowOf } from "../shared/flag-rows";
import { abbreviated } from "../shared/format";
import { Icon, Variant } from "../parts/basics";
import { usePaged } from "../parts/paged";
import { isFeature, valueText } from "../shared/served";

interface Result extends Row {
  flag: FlagJson;
  evaluation: EvaluationJson;
}

/** Individual targets and segments are matched by rules too, so the evaluation names a rule for all three. */
const isTargeted = ({ evaluation }: Result) => Boolean(evaluation.ruleId);

/** A config has a value, and is neither on nor off. */
const views: { name: string; label: string; includes: (result: Result) => boolean }[] = [
  { name: "", label: "All results", includes: () => true },
  { name: "on", label: "On", includes: ({ flag, evaluation }) => flag.kind !== "config" && isFeature(flag, evaluation.variant) },
  { name: "off", label: "Off", includes: ({ flag, evaluation }) => flag.kind !== "config" && !isFeature(flag, evaluation.variant) },
  { name: "targeted", label: "By a target or rule", includes: isTargeted },
];

interface Props {
  evaluations: EvaluationJson[];
  states: ReadonlyMap<string, FlagStateJson> | undefined;
  /** Names the attributes that a flag read, but that the context lacks. */
  missingNames: (evaluation: EvaluationJson, flag: FlagJson) => string;
  /** The targeting key of the context. */
  user: string;
}

export function ResultsByFlag({ evaluations, states, missingNames, user }: Props) {
  const all = useMemo(() => {
    const results = evaluations.map((evaluation): Result => {
      const state = states?.get(evaluation.key ?? "") ?? {};
      return { ...rowOf(evaluation.key ?? "", state), flag: state.flag ?? {}, evaluation };
    });
    return [...results.filter(isTargeted), ...results.filter((result) => !isTargeted(result))];
  }, [evaluations, states]);
  const text = query.value.get("find") ?? "";
  const view = views.find((v) => v.name === query.value.get("only"));
  const matching = all.filter(matcher(text));
  const found = view ? matching.filter(view.includes) : matching;
  const { shown, showMore } = usePaged(found, 50, JSON.stringify([user, text, view?.name]));
  return (
    <section class="stack" aria-label="Flags">
      <div class="filters result-filters">
        <div class="find">
          <Icon name="search" />
          <input
            id="filter"
            type="search"
            aria-label="Filter flags"
            placeholder="Key, name or tag"
            value={text}
            onInput={(e) => setParameter("find")(e.currentTarget.value)}
          />
        </div>
        <select aria-label="Filter by result" value={view?.name ?? ""} onChange={(e) => setParameter("only")(e.currentTarget.value)}>
          {views.map(({ name, label, includes }) => (
            <option key={name} value={name}>
              {label} ({matching.filter(includes).length.toLocaleString("en")})
            </option>
          ))}
        </select>
      </div>
      {found.length === 0 && <p class="muted">{all.length === 0 ? "This environment has no flags." : "No flags match this filter."}</p>}
      {found.some(isTargeted) && !found.every(isTargeted) && (
        <p class="small muted">Flags that a target, a rule or a segment decides for this user come first.</p>
      )}
      <table class="table wraps results-by-flag" hidden={found.length === 0}>
        <thead>
          <tr>
            <th scope="col">Flag</th>
            <th scope="col">Result</th>
            <th scope="col">Reason</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ key, flag, evaluation }) => {
            const missing = missingNames(evaluation, flag);
            return (
              <tr key={key}>
                <th scope="row">
                  <a href={screen({ flag: key })}>{key}</a>
                </th>
                <td class={flag.kind === "config" ? "config-result" : undefined}>
                  <Variant name={flag.kind === "config" ? abbreviated(valueText(evaluation.value)) || '""' : evaluation.variant} />
                  {missing && ` without ${missing}`}
                </td>
                <td class="muted">{describeReason(evaluation, flag, user)}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
      {showMore}
    </section>
  );
}
