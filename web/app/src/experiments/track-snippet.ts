// The code that reports an experiment's events, for each SDK.

export const trackLanguages = ["Node", "Python", "Go", "Java", "Browser", "curl"] as const;

export type TrackLanguage = (typeof trackLanguages)[number];

/** An event to report. It needs a value if a metric sums it or compares it with a threshold. */
export interface TrackedEvent {
  event: string;
  valued: boolean;
}

const shellQuote = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`;

/** trackSnippet returns the calls for some events. unit is the attribute that identifies a user, and origin the server's URL. */
export function trackSnippet(language: TrackLanguage, events: TrackedEvent[], unit: string, origin: string): string {
  if (language === "curl") {
    const outcomes = events.map(({ event, valued }) => ({ event, ...(valued ? { value: 20 } : {}), units: { [unit]: "user-1" } }));
    return [
      `curl ${origin}/api/v1/events`,
      `-H "Authorization: Bearer $HOIST_TOKEN"`,
      "-H 'Content-Type: application/json'",
      `-d ${shellQuote(JSON.stringify({ outcomes }))}`,
    ].join(" \\\n  ");
  }
  const call = ({ event, valued }: TrackedEvent) => {
    const [name, value] = [JSON.stringify(event), valued ? 20 : 1];
    return {
      Node: `flags.track(${name}, user, ${value});`,
      Python: `flags.track(${name}, user, ${value})`,
      Go: `flags.Track(${name}, user, ${value})`,
      Java: `flags.track(${name}, user, ${value});`,
      Browser: valued ? `flags.track(${name}, { value: 20 });` : `flags.track(${name});`,
    }[language];
  };
  return events.map(call).join("\n");
}
