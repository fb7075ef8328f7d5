// The kill switch on the rollout and experiment screens.
import type { ComponentChildren } from "preact";
import { ActionButton } from "../parts/act";
import { Icon, Variant } from "../parts/basics";
import { flags } from "../store";
import { kill, UnkillButton } from "../switch";
import { KillDelivery } from "./delivery";

/** EmergencyActions shows the kill switch below the less drastic actions in children. */
export function EmergencyActions({ env, flag, children }: { env: string; flag: string; children?: ComponentChildren }) {
  const state = flags.value.get(env)?.get(flag);
  if (!state) {
    return null;
  }
  return (
    <section class="stack" aria-labelledby="wrong">
      <h2 id="wrong">Emergency actions</h2>
      <dl class="outs">
        {children}
        <div>
          <dt>{state.killed ? "Killed" : "Kill"}</dt>
          <dd>
            All users get <Variant name={state.flag?.off} />, regardless of the flag's rules.
          </dd>
        </div>
      </dl>
      <KillDelivery env={env} state={state} />
      <div class="btns">
        {state.killed ? (
          <UnkillButton env={env} flag={state.flag} />
        ) : (
          <ActionButton verb="flag.kill" env={env} of={state.flag} class="btn danger" onClick={() => kill(env, flag)}>
            <Icon name="stop" />
            Kill <span class="variant">{flag}</span>
          </ActionButton>
        )}
      </div>
    </section>
  );
}
