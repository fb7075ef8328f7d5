// The kill switch in the header of the rollout and experiment screens.
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { flags } from "../server/store";
import { kill, UnkillButton } from "./switch-actions";

export function KillSwitch({ env, flag }: { env: string; flag: string }) {
  const state = flags.value.get(env)?.get(flag);
  if (!state || state.flag?.kind === "config") {
    return null;
  }
  return state.killed ? (
    <UnkillButton env={env} flag={state.flag} />
  ) : (
    <ActionButton verb="flag.kill" env={env} of={state.flag} class="btn danger" label={`Kill ${flag}`} onClick={() => kill(env, [flag])}>
      <Icon name="stop" />
      Kill
    </ActionButton>
  );
}
