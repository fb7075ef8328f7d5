// The kill and unkill dialogs that all screens use.
import { signal } from "@preact/signals";
import type { ReceiptJson } from "./api/hoist/v1/common_pb";
import type { FlagStateJson } from "./api/hoist/v1/flag_pb";
import { dependentsOf } from "./flag-edits";
import { actorName, Variant, When } from "./parts/basics";
import { openDialog } from "./parts/dialog";
import { cacheFlag, flags } from "./store";
import { isProtected, reportWrite, write } from "./write";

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

/** describeDependents names the flags whose result a kill may change too. */
function describeDependents(env: string, key: string): string {
  const keys = dependentsOf(
    key,
    [...(flags.value.get(env)?.values() ?? [])].flatMap((f) => f.flag ?? []),
  );
  return keys.length === 0
    ? ""
    : ` Dependent flags may change too: ${keys.slice(0, 5).join(", ")}${keys.length > 5 ? ` and ${keys.length - 5} more` : ""}.`;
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

export function kill(env: string, key: string, off: string | undefined): void {
  openDialog({
    title: `Kill ${key}?`,
    text: (
      <>
        All users in {env} are served <Variant name={off} /> immediately. This needs no approval.{describeDependents(env, key)}
      </>
    ),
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
    text: isProtected(env)
      ? `This opens a change request. The flag stays killed in ${env} until the request is approved and applied.`
      : `The flag serves its rules again in ${env}.`,
    field: { label: "Reason" },
    action: isProtected(env) ? "Propose" : "Unkill",
    act: async (comment) => {
      const { state, receipt } = await write("FlagService/Unkill", { environment: env, key, write: { comment } }, `Unkill ${key}`);
      cacheFlag(env, state);
      reportWrite(receipt, `${key} serves its rules again in ${env}.`);
    },
  });
}
