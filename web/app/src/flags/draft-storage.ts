// Stores drafts in the browser, so that they survive a reload. All tabs of one user and tenant share them.
import { computed, effect, type Signal } from "@preact/signals";
import { query } from "../shared/address";
import { compactDraft } from "./compact-draft";
import { drafts, segmentDrafts } from "./draft";
import { reportUnconfirmedSave } from "../parts/discard";
import { withStorage } from "../shared/preferences";
import { self } from "../server/store";

const maxAgeMs = 7 * 86_400_000;

/** The prefix of the signed-in user's storage keys, or "" without a session. */
const userPrefix = computed(() => {
  const actor = self.value?.actor;
  return actor ? `hoist.draft${JSON.stringify([query.value.get("tenant"), actor.id || actor.tokenId])}` : "";
});

/** readDraft returns a stored draft, and deletes it instead if it has expired or cannot be parsed. */
function readDraft<T>(name: string): T | undefined {
  const stored = withStorage((s) => JSON.parse(s.getItem(name) ?? "null") as { editedAt: number; draft: T } | null);
  if (stored && Date.now() - stored.editedAt < maxAgeMs) {
    return stored.draft;
  }
  withStorage((s) => s.removeItem(name));
  return undefined;
}

/** mirrorDrafts keeps the storage equal to the drafts of one kind. The browser asks before it unloads a draft that could not be stored. */
function mirrorDrafts<T>(kind: string, all: Signal<ReadonlyMap<string, T>>, compact = (draft: T) => draft): void {
  let prefix = "";
  const stored = new Map<string, T>();
  const load = (key: string) => {
    const [draft, next] = [readDraft<T>(prefix + key), new Map(all.peek())];
    [stored, next].forEach((map) => (draft ? map.set(key, draft) : map.delete(key)));
    all.value = next;
  };
  const store = (key: string, draft: T | undefined) => {
    const put = (s: Storage) => (s.setItem(prefix + key, JSON.stringify({ editedAt: Date.now(), draft: draft && compact(draft) })), true);
    if (draft && withStorage(put)) {
      stored.set(key, draft);
    } else {
      stored.delete(key);
      withStorage((s) => s.removeItem(prefix + key));
    }
  };
  effect(() => {
    const wanted = userPrefix.value && `${userPrefix.value}${kind}/`;
    if (wanted && wanted !== prefix) {
      if (prefix) {
        all.value = new Map(); // they belong to the previous user, and stay in the storage under that prefix
      }
      prefix = wanted;
      stored.clear();
      const keys = withStorage((s) => Object.keys(s))?.flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : []));
      keys?.filter((key) => !all.peek().has(key)).forEach(load);
    }
    for (const key of new Set([...stored.keys(), ...all.value.keys()])) {
      if (prefix && stored.get(key) !== all.value.get(key)) {
        store(key, all.value.get(key));
      }
    }
  });
  addEventListener("storage", ({ key }) => prefix && key?.startsWith(prefix) && load(key.slice(prefix.length)));
  addEventListener("beforeunload", (e) => stored.size < all.value.size && e.preventDefault());
}

export function storeDrafts(): void {
  mirrorDrafts("flag", drafts);
  mirrorDrafts("segment", segmentDrafts, compactDraft);
}

/** discardDrafts deletes all drafts, so that none stays in the browser after a sign-out. */
export function discardDrafts(): void {
  if ([...drafts.value.values(), ...segmentDrafts.value.values()].some((draft) => draft.unconfirmed)) {
    reportUnconfirmedSave();
  }
  drafts.value = new Map();
  segmentDrafts.value = new Map();
}
