// The URLs of screens that have moved. Links to them are in chat messages, runbooks and bookmarks.

const moved: Record<string, Record<string, string>> = {
  now: { at: "activity" },
  incident: { at: "activity" },
  audit: { at: "activity", view: "events" },
  servers: { at: "settings", section: "servers" },
};

/** redirect returns the current form of a URL's parameters, or undefined if they are current. */
export function redirect(parameters: URLSearchParams): URLSearchParams | undefined {
  const at = parameters.get("at") ?? "";
  const next = new URLSearchParams(parameters);
  if (at === "settings" && parameters.get("section") === "keys") {
    next.set("at", "keys");
    next.delete("section");
    return next;
  }
  if (!Object.hasOwn(moved, at)) {
    return undefined;
  }
  Object.entries(moved[at] ?? {}).forEach(([name, value]) => next.set(name, value));
  return next;
}
