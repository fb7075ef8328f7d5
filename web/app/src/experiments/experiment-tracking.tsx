// The code that an application needs to report an experiment's events. It is shown until the first users are counted.
import { useState } from "preact/hooks";
import type { ExperimentJson, MetricJson } from "../api/hoist/v1/experiment_pb";
import { CodeBlock } from "../parts/copy";
import { type TrackedEvent, type TrackLanguage, trackLanguages, trackSnippet } from "./track-snippet";

function eventsOf(metrics: MetricJson[]): TrackedEvent[] {
  const names = new Set(metrics.flatMap((m) => [m.event ?? "", m.denominator ?? ""]).filter(Boolean));
  return [...names].map((event) => ({
    event,
    valued: metrics.some((m) => m.event === event && (m.kind === "mean" || m.kind === "quantile")),
  }));
}

export function Tracking({ x }: { x: ExperimentJson }) {
  const [language, setLanguage] = useState<TrackLanguage>("Node");
  // A metric without a counted event keeps its snippet, because its event name may be misspelt.
  const silent = (x.results?.metrics ?? []).filter((m) => !m.arms?.some((a) => a.people && a.value));
  const events = eventsOf(silent.map((m) => m.metric ?? {}));
  const unit = x.splitBy || "targetingKey";
  if (events.length === 0 || (x.state !== "RUNNING" && x.state !== "PAUSED")) {
    return null;
  }
  return (
    <section class="stack" aria-labelledby="tracking">
      <div class="head">
        <h2 id="tracking">Track events</h2>
        <div class="inline end">
          <select aria-label="SDK" value={language} onChange={(e) => setLanguage(e.currentTarget.value as TrackLanguage)}>
            {trackLanguages.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </div>
      </div>
      <CodeBlock
        label="the track snippet"
        text={trackSnippet(language, events, unit, new URL("..", location.href).href.replace(/\/$/, ""))}
      />
      <p class="small muted">
        Evaluating {x.flag} reports the exposure. Report each event with the same <code>{unit}</code> as that evaluation.
        {language === "curl" && " HOIST_TOKEN is a server-side SDK key of this environment."}
      </p>
    </section>
  );
}
