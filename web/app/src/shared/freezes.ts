// The freezes of the selected environment.
import { computed, effect, signal } from "@preact/signals";
import { api } from "../server/api";
import type { FreezeJson } from "../api/hoist/v1/rollout_pb";
import { environment, latestRevision, loadOverrides, state } from "../server/store";

/** Incremented by each freeze or unfreeze in this tab, so that it is shown before the next poll. */
export const freezeChanges = signal(0);

const freezes = signal<ReadonlyMap<string, FreezeJson[]>>(new Map());

export const freezesOf = (env: string): FreezeJson[] => freezes.value.get(env) ?? [];

/** thawOf returns when the last freeze of a flag ends, in Unix milliseconds: -Infinity without a freeze, and Infinity if one has no end. */
export const thawOf = (env: string, flag: string | undefined): number =>
  Math.max(...freezesOf(env).flatMap((f) => (f.flag && f.flag !== flag ? [] : f.until ? Date.parse(f.until) : Infinity)));

/** loadFreezes also reloads the rollouts if the freezes have changed, because each rollout names its freeze. */
async function loadFreezes(env: string, signal: AbortSignal): Promise<void> {
  const { freezes: current = [] } = await api.read("RolloutService/GetBudget", { environment: env }, signal);
  const isChanged = JSON.stringify(current) !== JSON.stringify(freezes.peek().get(env) ?? []);
  freezes.value = new Map(freezes.peek()).set(env, current);
  if (isChanged) {
    await loadOverrides(env);
  }
}

/** followFreezes reloads the freezes after every write, because they do not change the revision of their environment. */
export function followFreezes(): void {
  const selected = computed(() => (state.value === "ready" ? environment.value?.key : undefined));
  effect(() => {
    const [env] = [selected.value, latestRevision.value, freezeChanges.value];
    const request = new AbortController();
    if (env) {
      // The banner reports a connection error, and the server still rejects actions during a freeze.
      loadFreezes(env, request.signal).catch(() => undefined);
    }
    return () => request.abort();
  });
}
