// The dialog that creates or edits an experiment metric.
import { computed, signal } from "@preact/signals";
import { isTaken } from "../server/api";
import type { MetricJson } from "../api/hoist/v1/experiment_pb";
import { Advanced } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { eventSenders } from "../rollouts/plan-metric";
import { freeKey, displayName } from "./results";
import { shownMetric } from "../shared/shown-objects";
import { numberIn } from "../shared/values";
import { write } from "../server/write";

const kinds: [string, string][] = [
  ["rate", "conversion: whether the event occurred"],
  ["quantile", "threshold: whether its value exceeded a limit"],
  ["mean", "sum of the event's values"],
  ["count", "number of events"],
  ["prometheus", "request ratio from Prometheus"],
];

const counterFields = [
  ["address", "Prometheus address or metric source", "http://prometheus:9090"],
  ["events", "Counter of requests with the event", "sum by (variant) (errors_total)"],
  ["total", "Counter of all requests", "sum by (variant) (requests_total)"],
] as const;

const isSum = (kind: string) => kind === "mean" || kind === "count";

/** marginLabel returns the label of the margin field, whose unit depends on the kind of metric. */
const marginLabel = (kind: string) => `Margin, in ${isSum(kind) ? "percent" : "percentage points"}`;

const formOf = (old: MetricJson | undefined) => ({
  events: "",
  total: "",
  ...old?.prometheus,
  address: old?.prometheus?.source || old?.prometheus?.address || "",
  cap: String(old?.cap ?? ""),
  denominator: old?.denominator ?? "",
  event: old?.event ?? "",
  kind: old?.prometheus ? "prometheus" : (old?.kind ?? "rate"),
  threshold: String(old?.threshold ?? ""),
  good: old?.good ?? "up",
  window: old?.window || "24h",
  grace: old?.grace ?? "",
  from: old?.from ?? "",
  margin: String(old?.margin ?? ""),
});

type MetricForm = ReturnType<typeof formOf>;

export function editMetric(env: string, known: MetricJson[], old: MetricJson | undefined, then: (key: string) => void): void {
  const shown = old && shownMetric(env, old);
  const edits = signal<Partial<MetricForm>>({});
  const fields = computed(() => ({ ...formOf(shown?.value), ...edits.value }));
  const put = (name: keyof MetricForm) => (e: { currentTarget: { value: string } }) =>
    (edits.value = { ...edits.value, [name]: e.currentTarget.value });
  openDialog({
    title: old ? `Edit ${displayName(old)}` : "New metric",
    text: old ? "Experiments that have started keep the previous definition." : "A metric counts an event that your application reports.",
    field: { label: "Name, such as Orders", value: displayName(old), required: true },
    more: () => {
      const { event, kind, threshold, good, window, grace, margin, cap, denominator } = fields.value;
      return (
        <>
          {kind === "prometheus" ? (
            counterFields.map(([name, label, example]) => (
              <div class="field" key={name}>
                <label for={`metric-${name}`}>{label}</label>
                <input
                  id={`metric-${name}`}
                  required
                  autocomplete="off"
                  placeholder={`For example, ${example}`}
                  value={fields.value[name]}
                  onInput={put(name)}
                />
              </div>
            ))
          ) : (
            <div class="field" key="event">
              <label for="metric-event">Event that your application reports, such as purchase</label>
              <input id="metric-event" required autocomplete="off" value={event} onInput={put("event")} />
            </div>
          )}
          <div class="cols">
            <div class="field">
              <label for="metric-kind">Measure per user</label>
              <select id="metric-kind" value={kind} onChange={put("kind")}>
                {kinds.map(([k, words]) => (
                  <option key={k} value={k}>
                    {words}
                  </option>
                ))}
              </select>
            </div>
            <div class="field">
              <label for="metric-good">Better direction</label>
              <select id="metric-good" value={good} onChange={put("good")}>
                <option value="up">higher</option>
                <option value="down">lower</option>
              </select>
            </div>
            {kind === "quantile" && (
              <div class="field">
                <label for="metric-threshold">Limit</label>
                <input id="metric-threshold" required inputMode="decimal" value={threshold} onInput={put("threshold")} />
              </div>
            )}
            {kind !== "prometheus" && (
              <div class="field">
                <label for="metric-window">Window, such as 30m, 24h or 7d</label>
                <input id="metric-window" required autocomplete="off" value={window} onInput={put("window")} />
              </div>
            )}
            {kind !== "prometheus" && (
              <div class="field">
                <label for="metric-from">Sent by</label>
                <select id="metric-from" value={fields.value.from} onChange={put("from")}>
                  {eventSenders.map(([value, words]) => (
                    <option key={value} value={value}>
                      {words}
                    </option>
                  ))}
                </select>
              </div>
            )}
          </div>
          <Advanced open={Boolean(old?.grace || old?.cap || old?.denominator || old?.margin)}>
            <div class="cols">
              {kind !== "prometheus" && (
                <div class="field">
                  <label for="metric-grace">Grace period for late events</label>
                  <input id="metric-grace" autocomplete="off" placeholder="For example, 6h" value={grace} onInput={put("grace")} />
                </div>
              )}
              {isSum(kind) && (
                <>
                  <div class="field">
                    <label for="metric-cap">Cap per user, against outliers</label>
                    <input id="metric-cap" inputMode="decimal" value={cap} onInput={put("cap")} />
                  </div>
                  <div class="field">
                    <label for="metric-denominator">Denominator event, for a ratio</label>
                    <input id="metric-denominator" autocomplete="off" value={denominator} onInput={put("denominator")} />
                  </div>
                </>
              )}
              <div class="field">
                <label for="metric-margin">{marginLabel(kind)}</label>
                <input id="metric-margin" inputMode="decimal" placeholder="0" value={margin} onInput={put("margin")} />
              </div>
            </div>
          </Advanced>
        </>
      );
    },
    action: "Save",
    shows: shown ? [shown] : [],
    act: async (typedName) => {
      const name = shown && typedName === displayName(old) ? displayName(shown.value) : typedName;
      const { event, kind, threshold, good, window, grace, margin, address, events, total, cap, denominator, from } = fields.value;
      const key = old?.key ?? freeKey(name, new Set(known.map((m) => m.key ?? "")), "metric");
      const limit = kind === "quantile" ? { threshold: numberIn("Limit", threshold) } : {};
      const source =
        kind === "prometheus"
          ? { kind: "rate", prometheus: { [address.includes(":") ? "address" : "source"]: address.trim(), events, total } }
          : { kind, event: event.trim(), window: window.replace(/\s/g, ""), grace: grace.replace(/\s/g, ""), from };
      const sums = isSum(kind) ? { cap: numberIn("Cap", cap.trim() || "0"), denominator: denominator.trim() } : {};
      await write("ExperimentService/PutMetric", {
        environment: env,
        metric: {
          key,
          ...(name === key ? {} : { name }),
          ...source,
          good,
          margin: numberIn(marginLabel(kind), margin.trim() || "0"),
          ...limit,
          ...sums,
        },
        write: old ? undefined : { expectedRevision: "0" },
      }).catch((e: unknown) => {
        throw isTaken(e)
          ? new Error(`Not saved: another user has just created the metric ${key}. Use that metric, or choose another name.`)
          : e;
      });
      toast.value = { text: `Saved: ${name}` };
      then(key);
    },
  });
}
