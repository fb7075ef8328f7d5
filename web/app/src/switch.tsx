// The kill and unkill dialogs that all screens use.
import { signal } from "@preact/signals";
import type { ReceiptJson } from "./api/hoist/v1/common_pb";
import type { FlagStateJson } from "./api/hoist/v1/flag_pb";
import { actorName, When } from "./parts/basics";
import { openDialog } from "./parts/dialog";
import { WriteEffect } from "./screens/effect";
import { cacheFlag } from "./store";
import { dryRun, isProtected, reportWrite, write } from "./write";

/** Write identifies a write whose delivery is followed. keys are the flags that it changed. */
export interface Write {
  env: string;
  epoch: string;
  revision: string;
  keys: string[];
}

/** The last kill that was made in this tab. KillBanner shows it. */
export const lastKill = signal<Write | undefined>(undefined);

/** trackKill reports a kill to the user, with its delivery progress. */
export function trackKill(env: string, keys: string[], receipt: ReceiptJson | undefined): void {
  lastKill.value = { env, keys, epoch: receipt?.epoch ?? "", revision: receipt?.revision ?? "" };
}

/** KilledBy says who killed a flag, when and why. */
export function KilledBy({ kill: { by, at, reason } }: { kill: NonNullable<FlagStateJson["exposures"]>[number] }) {
  return (
    <>
      Killed by {actorName(by)} at <When at={at} />
      {reason ? (
        <>
          : “<bdi>{reason}</bdi>”
        </>
      ) : (
        "."
      )}
    </>
  );
}

/** kill never waits for the effect, and works if the effect cannot be computed. */
export function kill(env: string, key: string): void {
  openDialog({
    title: `Kill ${key}?`,
    effect: () => <WriteEffect dryRun={() => dryRun("FlagService/Kill", { environment: env, key })} />,
    text: `This takes effect in ${env} immediately, and needs no approval. It aborts the flag's rollouts and stops its schedules.`,
    field: { label: "Reason" },
    action: "Kill now",
    icon: "stop",
    danger: true,
    act: async (reason) => {
      const { state, receipt } = await write("FlagService/Kill", { environment: env, key, reason, write: { comment: reason } });
      cacheFlag(env, state);
      trackKill(env, [key], receipt);
    },
  });
}

export function unkill(env: string, key: string): void {
  openDialog({
    title: `Unkill ${key}?`,
    effect: () => <WriteEffect dryRun={() => dryRun("FlagService/Unkill", { environment: env, key })} />,
    text: isProtected(env)
      ? `This opens a change request. The flag stays killed in ${env} until the request is approved and applied.`
      : `This takes effect in ${env} immediately.`,
    more: () => <p class="small muted">Rollouts and schedules that the kill stopped do not restart. Retry or resume them afterwards.</p>,
    field: { label: "Reason" },
    action: isProtected(env) ? "Propose" : "Unkill",
    act: async (comment) => {
      const { state, receipt } = await write("FlagService/Unkill", { environment: env, key, write: { comment } }, `Unkill ${key}`);
      cacheFlag(env, state);
      reportWrite(receipt, `${key} is unkilled in ${env}.`);
    },
  });
}
