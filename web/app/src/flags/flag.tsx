// The flag screen: its heading, its tabs, and the bar of the draft that all tabs share.
import { useLayoutEffect, useState } from "preact/hooks";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { href, query, screen } from "../shared/address";
import { draftOf, saveSubject } from "./draft";
import { editorOf } from "./flag-editor";
import { useLoaded } from "../server/loaded";
import { formatDay, formatInstant } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { ActionMenu } from "../parts/action-bar";
import { Avatar, Icon, ShownFlag, actorName } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { Skeleton } from "../parts/skeleton";
import { StatusLabel } from "./status-label";
import { isWritePending, trackWrite } from "../server/pending-writes";
import { hasFlagActions, isReadOnly } from "../shared/permissions";
import { sourcesOf, targetsOf } from "../shared/promotion-paths";
import { currentEnv, environments, flags } from "../server/store";
import { kill, UnkillButton } from "./switch-actions";
import { loadEvents } from "../shared/versions";
import { FlagSettings } from "./flag-settings";
import { EnvironmentSummaries, Overrides, PendingChanges, Releases } from "./flag-status";
import { FlagGuards } from "../rollouts/guards";
import { History } from "../activity/history";
import { Dependents } from "./prerequisites";
import { Routes } from "./routes";
import { Targeting } from "./targeting";
import { useTimeline } from "./timeline";
import { TryPanel, useExplanation } from "./try";
import { Unsaved, useDraftCheck } from "./unsaved";
import { LastEvaluated, Usage } from "./usage";
import { ConfigValue, Schema, Variants } from "./variants";
import { Timeline } from "./timeline-panel";
import { endsStop } from "../shared/risk";
import { save } from "./draft-save";
import { warningsOf } from "../server/problems";
import { removeFlags } from "./flag-removal";
import { experimentOf } from "../shared/flag-rows";

interface Props {
  env: string;
  state: FlagStateJson;
}

const doubleTapMs = 600;

/**
 * useDraftJustEnded reports whether the flag had a draft a moment ago. On a phone, Kill then takes the place of the draft's Save button.
 */
function useDraftJustEnded(env: string, key: string): boolean {
  const drafting = Boolean(draftOf(env, key));
  const [recent, setRecent] = useState(drafting);
  useLayoutEffect(() => {
    if (drafting) {
      setRecent(true);
      return undefined;
    }
    const timer = setTimeout(() => setRecent(false), doubleTapMs);
    return () => clearTimeout(timer);
  }, [drafting]);
  return recent && !drafting;
}

function Actions({ env, state }: Props) {
  const flag = state.flag ?? {};
  const { key = "" } = flag;
  const config = flag.kind === "config";
  const comparable = !state.killed && !flag.archived && (flag.variants?.length ?? 0) > 1 && !experimentOf(state);
  const promotable = targetsOf(environments.value, env).some((target) => !isReadOnly(target));
  const justShown = useDraftJustEnded(env, key);
  if (!hasFlagActions(env)) {
    return null;
  }
  return (
    <div class={justShown ? "btns thumb just-shown" : "btns thumb"}>
      {state.killed ? (
        <UnkillButton env={env} flag={flag} />
      ) : (
        <ActionButton verb="rollout.start" env={env} of={flag} href={screen({ start: key })}>
          Roll out
        </ActionButton>
      )}
      {!state.killed && !config && (
        <ActionButton verb="flag.kill" env={env} of={flag} class="btn danger" onClick={() => kill(env, [key])}>
          <Icon name="stop" />
          Kill
        </ActionButton>
      )}
      <ActionMenu>
        {comparable && (
          <ActionButton verb="experiment.put" env={env} of={flag} class="btn quiet" href={screen({ compare: key })}>
            Create experiment
          </ActionButton>
        )}
        {!config && (
          <ActionButton
            verb="flag.put"
            env={env}
            class="btn quiet"
            onClick={() => onDemand(async () => (await import("./flag-duplicate")).duplicateFlag(env, key))}
          >
            Duplicate
          </ActionButton>
        )}
        {promotable && (
          <button
            class="btn quiet"
            type="button"
            onClick={() => onDemand(async () => (await import("./flag-bulk")).promoteFlags(env, [key], () => undefined))}
          >
            Promote
          </button>
        )}
        <ActionButton verb="flag.archive" env={env} of={flag} class="btn quiet" onClick={() => removeFlags("archive", env, [key])}>
          Archive
        </ActionButton>
      </ActionMenu>
    </div>
  );
}

function Heading({ env, state }: Props) {
  const { key = "", name, description, expires, archived } = state.flag ?? {};
  const config = state.flag?.kind === "config";
  const expired = expires && expires < new Date().toISOString().slice(0, 10);
  return (
    <div class="title flag-title">
      <div>
        <div class="head">
          <h1>{key}</h1>
          {!state.killed && !config && <StatusLabel state={state} />}
          {draftOf(env, key) && <span class="badge live">Draft</span>}
          {state.managedBy && (
            <span class="badge" title={`Managed by ${state.managedBy}. Make a lasting edit there too.`}>
              From files
            </span>
          )}
          {expires && (
            <span class={expired ? "badge harm" : "badge"}>
              {expired ? "Expired" : "Expires"} {formatDay(expires)}
            </span>
          )}
        </div>
        {(name || description) && <p>{[name, description].filter(Boolean).join(": ")}</p>}
      </div>
      {!archived && <Actions env={env} state={state} />}
    </div>
  );
}

function About({ env, state }: Props) {
  const { owner, tags } = state.flag ?? {};
  return (
    <dl class="panel pairs about">
      <dt>Owner</dt>
      <dd>
        {owner && <Avatar name={owner} />}
        {owner || "none"}
      </dd>
      {tags && (
        <>
          <dt>Tags</dt>
          <dd>
            {tags.map((tag) => (
              <span key={tag} class="tag">
                {tag}
              </span>
            ))}
          </dd>
        </>
      )}
      <dt>Usage</dt>
      <dd>
        <LastEvaluated env={env} state={state} />
      </dd>
    </dl>
  );
}

/** Deletion names who deleted a missing flag. It is empty if the flag never existed, or if the audit log cannot be read. */
function Deletion({ env, flag }: { env: string; flag: string }) {
  const [event] =
    useLoaded(() => loadEvents({ environment: env, target: `flag/${flag}`, verb: "flag.delete" }, 1), `${env} ${flag}`).data ?? [];
  return event ? (
    <p>
      It was deleted by {actorName(event.actor)} on {formatInstant(event.at ?? "")}.
    </p>
  ) : null;
}

function FlagNotFound({ env, flag }: { env: string; flag: string }) {
  const elsewhere = environments.value.filter((e) => flags.value.get(e.key ?? "")?.has(flag));
  const source = sourcesOf(environments.value, env).find((key) => elsewhere.some((e) => e.key === key));
  const copiedFrom = source ?? elsewhere.at(-1)?.key ?? "";
  const original = flags.value.get(copiedFrom)?.get(flag)?.flag;
  const canCreate = original && original.kind !== "config"; // a config cannot be turned off
  const allLoaded = environments.value.every((e) => flags.value.has(e.key ?? ""));
  return (
    <div class="empty">
      <h1>
        Flag {flag} not found in {env}
      </h1>
      <Deletion env={env} flag={flag} />
      <PendingChanges env={env} flag={flag} />
      {elsewhere.length > 0 ? (
        <p class="inline muted">
          It exists in
          {elsewhere.map((e) => (
            <a key={e.key} href={href({ env: e.key })}>
              {e.key}
            </a>
          ))}
        </p>
      ) : (
        allLoaded && <p class="muted">It does not exist in any other environment either.</p>
      )}
      <div class="btns">
        {canCreate && (
          <ActionButton
            verb="flag.put"
            env={env}
            of={original}
            class="btn primary"
            onClick={() => onDemand(async () => (await import("./new-flag")).createTurnedOff(env, copiedFrom, original))}
          >
            Create turned off
          </ActionButton>
        )}
        {source && (
          <ActionButton
            verb="promotion.open"
            env={env}
            class={canCreate ? "btn" : "btn primary"}
            onClick={() => onDemand(async () => (await import("./flag-bulk")).promoteFlags(source, [flag], () => undefined, env))}
          >
            Promote from {source}
          </ActionButton>
        )}
        <a class="btn" href={screen({})}>
          All flags
        </a>
      </div>
    </div>
  );
}

/** The tabs by the value of the URL parameter "tab". */
const flagTabs = { "": "Targeting", variants: "Variants", usage: "Usage", history: "History", settings: "Settings" };
const configTabs = { "": "Value", usage: "Usage", history: "History", settings: "Settings" };

function FlagScreen({ env, state }: Props) {
  const flag = state.flag ?? {};
  const { key = "" } = flag;
  const config = flag.kind === "config";
  const tabs = Object.entries(config ? configTabs : flagTabs);
  const tab = tabs.find(([name]) => name === query.value.get("tab"))?.[0] ?? "";
  const draft = draftOf(env, key);
  const check = useDraftCheck(env, draft);
  const editor = editorOf(env, state, warningsOf(check.data?.receipt));
  const timeline = useTimeline(env, state);
  const tried = useExplanation(key, state);
  const subject = saveSubject("flag", env, key);
  const busy = isWritePending(subject);
  const submit = () => {
    if (!busy && state.revision === draft?.base.revision) {
      void trackWrite(subject, () => save(env, key, warningsOf(check.data?.receipt).some(endsStop)));
    }
  };
  const targeting = tab === "" && !config;
  // The steps of an evaluation refer to the rules that are saved now.
  const steps = draft || tried.answer?.forecast ? [] : (tried.answer?.steps ?? []);
  const fullWidth = tab === "usage" || tab === "history";
  return (
    <ShownFlag.Provider value={editor.flag}>
      <Heading env={env} state={state} />
      <Overrides env={env} state={state} timeline={timeline} />
      <FlagGuards env={env} state={state} />
      <PendingChanges env={env} flag={key} besideTimeline={tab === ""} />
      <div class="flag-tabs">
        <nav class="tabs" aria-label="Flag">
          {tabs.map(([name, label]) => (
            <a key={name} href={screen({ flag: key, tab: name || undefined })} aria-current={name === tab ? "page" : undefined}>
              {label}
            </a>
          ))}
        </nav>
        <EnvironmentSummaries env={env} flag={key} />
      </div>
      {!targeting && <Releases env={env} state={state} />}
      <div class={fullWidth ? undefined : "split flag-body"}>
        <div class="stack wide">
          {targeting && <Targeting editor={editor} timeline={timeline} steps={steps} save={submit} />}
          {tab === "" && config && <ConfigValue editor={editor} />}
          {tab === "variants" && <Variants editor={editor} />}
          {tab === (config ? "" : "variants") && <Schema editor={editor} />}
          {tab === "usage" && <Usage env={env} state={state} />}
          {tab === "history" && <History env={env} flag={key} revision={state.revision} />}
          {tab === "settings" && <FlagSettings editor={editor} save={submit} />}
        </div>
        {!fullWidth && (
          <aside class="stack" aria-label="Saved flag">
            {tab === "" && <Timeline editor={editor} timeline={timeline} />}
            {targeting && <TryPanel flag={flag} edited={editor.edited} tried={tried} />}
            <About env={env} state={state} />
            <Dependents env={env} flag={key} />
            {tab === "" && <Routes env={env} flag={key} />}
          </aside>
        )}
      </div>
      {draft && <Unsaved env={env} state={state} draft={draft} check={check} busy={busy} save={submit} />}
    </ShownFlag.Provider>
  );
}

export function Flag() {
  const key = query.value.get("flag") ?? "";
  const env = currentEnv();
  const loaded = flags.value.get(env);
  const state = loaded?.get(key);
  if (!loaded) {
    return <Skeleton what={key} />;
  }
  return state ? <FlagScreen key={`${env}/${key}`} env={env} state={state} /> : <FlagNotFound env={env} flag={key} />;
}
