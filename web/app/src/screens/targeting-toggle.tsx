// The switch that turns targeting on and off, and its confirmation.
import { signal } from "@preact/signals";
import { ApiError } from "../api";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { FlagEditor } from "../flag-editor";
import { Icon } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { Switch } from "../parts/switch";
import { type Later, startOf, WhenField } from "../parts/when-field";
import { whyNotAllowed } from "../permissions";
import { actionLabel, riskOf } from "../risk";
import { cacheFlag, flags, refresh } from "../store";
import { dryRunAt, isProtected, reportWriteAt, writeAt } from "../write";
import { WriteEffect } from "./effect";
import { Impact, useImpact } from "./impact";
import { type LoadedTimeline, ServedNow } from "./timeline";

function AffectedUsers({ env, flag }: { env: string; flag: FlagJson }) {
  const impact = useImpact(env, { flag }, true);
  return impact ? <Impact flag={flag} answer={impact} /> : null;
}

/** isSwitchedOn returns the position of the switch for the saved flag. Its status includes schedules, which can override the definition. */
const isSwitchedOn = ({ status, flag }: FlagStateJson) => status === "on" || (status !== "off" && Boolean(flag?.enabled));

function confirmToggle({ env, state: opened }: FlagEditor): void {
  const { key = "" } = opened.flag ?? {};
  const was = isSwitchedOn(opened);
  const [enabled, word] = [!was, was ? "off" : "on"];
  const shown = () => flags.value.get(env)?.get(key) ?? opened; // the dialog follows concurrent saves
  const risk = riskOf(opened, { ...opened.flag, enabled });
  const later = signal<Later>(undefined);
  openDialog({
    title: `Turn targeting ${word} for ${key}?`,
    effect: () => (
      <WriteEffect
        dryRun={async () => dryRunAt(startOf(later.value), "FlagService/SetEnabled", { environment: env, key, enabled })}
        inputs={[shown().revision, later.value]}
      />
    ),
    get text() {
      const timing = later.value === undefined ? "takes effect immediately" : "is applied at that time";
      return `This ${isProtected(env) ? "needs approval" : timing} in ${env}.${enabled ? "" : " The rules are kept."}`;
    },
    field: { label: "Reason" },
    more: () => (
      <>
        <WhenField id="switch-at" later={later.value} change={(time) => (later.value = time)} />
        <AffectedUsers env={env} flag={{ ...shown().flag, enabled }} />
      </>
    ),
    get action() {
      return actionLabel(later.value === undefined ? `Turn ${word}` : "Schedule", risk, isProtected(env));
    },
    risky: Boolean(risk),
    act: async (comment) => {
      const expectedRevision = shown().revision;
      const startAt = startOf(later.value);
      const send = writeAt(
        startAt,
        "FlagService/SetEnabled",
        { environment: env, key, enabled, write: { expectedRevision, comment } },
        `${key}: turn targeting ${word}`,
      );
      const { state, receipt } = await send.catch(async (e: unknown) => {
        if (e instanceof ApiError && e.code === "CONFLICT") {
          await refresh(env, key);
        }
        throw shown().revision === expectedRevision
          ? e
          : new Error("Another user has just changed this flag. Check the preview, then confirm again.");
      });
      cacheFlag(env, state);
      reportWriteAt(startAt, env, receipt, `Targeting of ${key} is ${word} in ${env}.`);
    },
  });
}

/** TargetingToggle shows the saved flag, and the switch asks for confirmation. While there is a draft, it shows and edits the draft. */
export function TargetingToggle({ editor, timeline }: { editor: FlagEditor; timeline: LoadedTimeline }) {
  const { env, state, flag, edited, change } = editor;
  const enabled = edited ? Boolean(flag.enabled) : isSwitchedOn(state);
  const denied = whyNotAllowed(enabled ? "flag.disable" : "flag.enable", env, state.flag);
  const toggle = () => (edited ? change({ enabled: !enabled || undefined }) : confirmToggle(editor));
  const control = <Switch label="Targeting" on={enabled} denied={denied} toggle={toggle} />;
  if (state.status === "killed" || state.status === "archived") {
    return (
      <div class={state.killed ? "toggle suspended harm" : "toggle suspended"}>
        <Icon name={state.killed ? "stop" : "minus"} />
        <div>
          <h2>The flag is {state.status}</h2>
          <p class="inline">
            Targeting will be {enabled ? "on" : "off"} afterwards {control}
          </p>
        </div>
      </div>
    );
  }
  return (
    <div class="toggle">
      {control}
      <div>
        <h2>Targeting is {enabled ? "on" : "off"}</h2>
        {/* The cards show what users get if that differs between them. */}
        {!edited && (!enabled || timeline.error || timeline.data?.onlyVariant) && (
          <p>
            <ServedNow timeline={timeline} />
          </p>
        )}
      </div>
    </div>
  );
}
