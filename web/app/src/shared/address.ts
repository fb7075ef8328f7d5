// Routing. The URL query holds all navigation state, so every screen can be shared as a link.
import { signal } from "@preact/signals";
import { redirect } from "./redirects";

/** readLocation returns the parameters of the URL. It first replaces the URL of a screen that has moved. */
function readLocation(): URLSearchParams {
  const given = new URLSearchParams(location.search);
  const moved = redirect(given);
  if (moved) {
    history.replaceState(null, "", `?${moved}${location.hash}`);
  }
  return moved ?? given;
}

export const query = signal(readLocation());

addEventListener("popstate", () => {
  query.value = readLocation();
});

type Parameters = Record<string, string | undefined>;

/** href returns the current URL with these parameters changed. undefined removes a parameter. */
export function href(changes: Parameters): string {
  const next = new URLSearchParams(query.value);
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) {
      next.delete(name);
    } else {
      next.set(name, value);
    }
  }
  return `?${next}`;
}

/** screen returns the URL of another screen. It keeps the tenant and the environment and drops all other parameters. */
export function screen(parameters: Parameters): string {
  const next = new URLSearchParams();
  for (const kept of ["tenant", "env"]) {
    const value = query.value.get(kept);
    if (value) {
      next.set(kept, value);
    }
  }
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined) {
      next.set(name, value);
    }
  }
  return `?${next}`;
}

/** navigate changes the URL. With replace, it overwrites the current history entry. */
export function navigate(to: string, replace = false): void {
  history[replace ? "replaceState" : "pushState"](null, "", to);
  query.value = readLocation();
  if (!replace) {
    scrollTo(0, 0);
  }
}

/** setParameter returns the change handler of a filter that is kept in the URL. An empty value removes the parameter. */
export const setParameter = (name: string) => (value: string | undefined) => navigate(href({ [name]: value || undefined }), true);

/** Internal links navigate without a page load. Clicks with a modifier key keep the browser's default behaviour. */
addEventListener("click", (e) => {
  const link = (e.target as Element | null)?.closest("a");
  const to = link?.getAttribute("href");
  if (to?.startsWith("?") && e.button === 0 && !e.metaKey && !e.ctrlKey && !e.shiftKey && !e.altKey) {
    e.preventDefault();
    navigate(to);
  }
});
