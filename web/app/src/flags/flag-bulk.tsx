// The dialogs that switch, tag, transfer and promote the selected flags of the flag list.
import { signal } from "@preact/signals";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { screen } from "../shared/address";
import { without } from "./draft";
import { countValues, rowsOf } from "../shared/flag-rows";
import { counted } from "../shared/format";
import { policyOf } from "../reviews/inbox";
import { createBulkWrite } from "./bulk-write";
import { zoneOf } from "../shared/local-time";
import { Fact } from "../parts/basics";
import { errorText, openDialog, toast } from "../parts/dialog";
import { EndedStops } from "../parts/ended-stops";
import { ErrorMessage, ListField, TextField } from "../parts/fields";
import { PagedNames } from "../parts/paged";
import { type Later, startOf, WhenField } from "../parts/when-field";
import { whyNotAllowed } from "../shared/permissions";
import { targetsOf } from "../shared/promotion-paths";
import { laterTargets, promotedItems } from "../reviews/promotion-plan";
import { warningsOf } from "../server/problems";
import { actionLabel, endsStop, riskOf } from "../shared/risk";
import { shownFlags } from "../shared/shown-objects";
import { environments, flags } from "../server/store";
import { dryRunAt, isProtected, reportWriteAt, write, writeAt } from "../server/write";
import { ItemList } from "../reviews/differences";
import { WriteEffect, namingFlags } from "../parts/effect";
import { type CheckedFlags, checkFlags, ForceChoice, promote, PromotionEffect, SegmentChoice } from "../reviews/promote";
import { blockReason, HeldCandidates, holdReason, plansNotPromoted } from "../reviews/promotion-candidates";
import { servesFeature } from "./draft-reach";

const flagsIn = (env: string, keys: string[]) => keys.flatMap((key) => flags.value.get(env)?.get(key)?.flag ?? []);

const listKeys = (keys: string[]) => `${keys.slice(0, 5).join(", ")}${keys.length > 5 ? ` and ${keys.length - 5} more` : ""}`;

/** switchFlags turns the targeting of the flags on or off, in one atomic write or one change request. It skips configs, which have none. */
export function switchFlags(env: string, selected: string[], enabled: boolean, done: () => void): void {
  const keys = flagsIn(env, selected).flatMap((f) => (f.kind === "config" ? [] : (f.key ?? [])));
  const [word, subject] = [enabled ? "on" : "off", counted(keys.length, "flag")];
  const request = { environment: env, keys, enabled };
  const later = signal<Later>(undefined);
  if (keys.length === 0) {
    toast.value = { harm: true, text: `Select at least one flag of ${env}. A config has no targeting.` };
    return;
  }
  const warnings = signal<ProblemJson[]>([]);
  const proposes = signal(isProtected(env));
  const preview = async () => {
    const written = await dryRunAt(startOf(later.value), "FlagService/SetEnabled", request);
    const { receipt } = written;
    warnings.value = warningsOf(receipt);
    proposes.value = written.proposed;
    return keys.length > 1 ? namingFlags(written) : written;
  };
  const shown = shownFlags(env, keys);
  const states = () => shown.value.flatMap((state) => state ?? []);
  const unreleased = () =>
    states().flatMap(({ flag = {}, exposures }) => (enabled && !exposures && !servesFeature(flag) ? (flag.key ?? []) : []));
  const risk = () =>
    states()
      .map((state) => riskOf(state, { ...state.flag, enabled }, warnings.value))
      .find(Boolean);
  openDialog({
    title: `Turn targeting ${word} for ${subject}?`,
    effect: () => <WriteEffect dryRun={preview} inputs={[later.value]} />,
    text: `This is one write in ${env}: ${listKeys(keys)}.${keys.length < selected.length ? " Configs, and flags that it lacks, are skipped." : ""}`,
    field: { label: "Reason" },
    wide: true,
    more: () => (
      <>
        {unreleased().length > 0 && (
          <ul class="facts">
            <Fact icon="warn">
              No users get {listKeys(unreleased())} even with targeting on, because no rule and no default serves the feature. Add a rule or
              change the default in{" "}
              {unreleased().map((key, i) => (
                <span key={key}>
                  {i > 0 && ", "}
                  <a href={screen({ env, flag: key })} onClick={(e) => e.currentTarget.closest("dialog")?.close()}>
                    {key}
                  </a>
                </span>
              ))}
              .
            </Fact>
          </ul>
        )}
        <EndedStops warnings={warnings.value} />
        <WhenField id="switch-at" later={later.value} change={(time) => (later.value = time)} />
      </>
    ),
    get action() {
      return actionLabel(later.value === undefined ? `Turn ${word}` : "Schedule", risk(), proposes.value);
    },
    get risky() {
      return Boolean(risk());
    },
    shows: enabled ? [shown] : "stop",
    act: async (comment) => {
      const startAt = startOf(later.value);
      const title = `Turn ${word} ${listKeys(keys)}`;
      const written = await writeAt(
        startAt,
        "FlagService/SetEnabled",
        {
          ...request,
          write: { comment, confirmed: warnings.value.some(endsStop) || undefined, startZone: later.value && zoneOf(later.value) },
        },
        title,
      );
      done();
      reportWriteAt(startAt, written, `Targeting of ${subject} is ${word} in ${env}.`);
    },
  });
}

const edit = { verb: "flag.put", done: "Saved" } as const;

/** changeOwner gives the flags one owner. Each environment gets one atomic write, or one change request. */
export function changeOwner(current: string, keys: string[], done: () => void): void {
  const typed = signal("");
  const reason = signal("");
  const choice = createBulkWrite(current, keys, edit);
  const owners = countValues(rowsOf(flags.value, [current]), (f) => (f.owner ? [f.owner] : []));
  const currentOwners = () => new Set(choice.pending().flatMap((env) => choice.flagsIn(env).map((f) => f.owner ?? "no owner")));
  openDialog({
    title: `Change the owner of ${counted(keys.length, "flag")}`,
    get text() {
      return `${listKeys(keys)}. Now: ${listKeys([...currentOwners()]) || "no environment is selected"}.`;
    },
    wide: true,
    more: () => (
      <>
        <div class="field">
          <label for="new-owner">New owner</label>
          <input
            id="new-owner"
            list="known-owners"
            autofocus
            required
            autocomplete="off"
            value={typed.value}
            onInput={(e) => (typed.value = e.currentTarget.value)}
          />
          <datalist id="known-owners">
            {owners.map(([owner]) => (
              <option key={owner} value={owner} />
            ))}
          </datalist>
        </div>
        <TextField id="owner-reason" label="Reason" value={reason.value} change={(text) => (reason.value = text)} />
        {choice.render()}
      </>
    ),
    action: "Save",
    shows: choice.shows,
    act: async () => {
      const owner = typed.value.trim(); // scopes compare owners exactly
      if (!owner) {
        throw new Error("Enter the new owner.");
      }
      await choice.save("Owner changed", (env) =>
        write(
          "FlagService/SetOwner",
          { ...choice.selectionIn(env), owner, baseRevision: choice.baseRevisionOf(env), write: { comment: reason.value.trim() } },
          `Transfer ${keys.length === 1 ? keys[0] : counted(keys.length, "flag")} to ${owner}`,
        ),
      );
      done();
    },
  });
}

/** editTags adds and removes tags. Each environment gets one atomic write, or one change request. */
export function editTags(current: string, keys: string[], done: () => void): void {
  const add = signal<string[]>([]);
  const remove = signal<string[]>([]);
  const choice = createBulkWrite(current, keys, edit);
  const existingTags = () => [...new Set(choice.pending().flatMap((env) => choice.flagsIn(env).flatMap((f) => f.tags ?? [])))].sort();
  const subject = counted(keys.length, "flag");
  openDialog({
    title: `Edit the tags of ${subject}`,
    text: listKeys(keys),
    wide: true,
    more: () => (
      <>
        <ListField id="add-tags" label="Tags to add, one per line" rows={2} items={add.value} change={(items) => (add.value = items)} />
        {existingTags().length > 0 && (
          <fieldset class="tag-choice">
            <legend class="label">Tags to remove</legend>
            {existingTags().map((tag) => (
              <label class="inline" key={tag}>
                <input
                  type="checkbox"
                  checked={remove.value.includes(tag)}
                  onChange={(e) =>
                    (remove.value = e.currentTarget.checked ? [...remove.value, tag] : remove.value.filter((t) => t !== tag))
                  }
                />
                {tag}
              </label>
            ))}
          </fieldset>
        )}
        {choice.render()}
      </>
    ),
    action: "Save",
    shows: choice.shows,
    act: async () => {
      if (add.value.length + remove.value.length === 0) {
        throw new Error("Enter a tag to add, or choose one to remove.");
      }
      await choice.save("Tags saved", (env) =>
        write("FlagService/EditTags", { ...choice.selectionIn(env), add: add.value, remove: remove.value }, `Edit the tags of ${subject}`),
      );
      done();
    },
  });
}

/** promoteFlags shows what a promotion of the flags would change in a target environment, and then promotes them. */
export function promoteFlags(source: string, keys: string[], done: () => void, preselected?: string): void {
  const targets = targetsOf(environments.value, source);
  const target = signal(preselected ?? targets[0] ?? "");
  const result = signal<Partial<CheckedFlags> & { error?: string }>({});
  const replaced = signal<string[]>([]);
  const force = signal(false);
  /** The flags that are not ready, and that the user has selected nevertheless. */
  const confirmed = signal<string[]>([]);
  const confirm = (chosen: string[], on: boolean) =>
    (confirmed.value = on ? [...confirmed.value, ...chosen] : without(confirmed.value, chosen));
  const picked = () =>
    (result.value.candidates ?? []).filter((c) =>
      confirmed.value.includes(c.key) ? !blockReason(target.value, c.key) : !holdReason(c, target.value, result.value.failures),
    );
  const later = () => laterTargets(environments.value, source, target.value);
  const compare = async () => {
    const requested = target.value;
    result.value = {};
    replaced.value = [];
    force.value = false;
    confirmed.value = [];
    const loaded = await checkFlags(source, requested, keys).catch((e: unknown) => ({ error: errorText(e) }));
    if (target.value === requested) {
      result.value = loaded;
    }
  };
  const Preview = () => {
    const { comparison, candidates = [], failures, error } = result.value;
    if (!comparison) {
      return error ? (
        <ErrorMessage text={`Could not compare the environments: ${error}`} />
      ) : (
        <p class="muted" aria-busy="true">
          Comparing…
        </p>
      );
    }
    const selection = { comparison, picked: picked(), replaced: replaced.value, force: force.value };
    const differing = new Set(candidates.map((c) => c.key));
    const skipped = keys.filter((key) => !differing.has(key));
    const list = { source, target: target.value, allowed: true, failures, selected: new Set(confirmed.value), select: confirm };
    return (
      <>
        <HeldCandidates of={candidates} heading="h3" {...list} />
        <SegmentChoice of={selection} change={(segments) => (replaced.value = segments)} />
        <ForceChoice of={selection} change={(isForced) => (force.value = isForced)} />
        {skipped.length > 0 && (
          <ul class="facts">
            <Fact icon="minus">
              Skipped, because {source} has no change to promote: <PagedNames names={skipped} pageSize={5} />
            </Fact>
          </ul>
        )}
        {picked().length > 0 && picked().length < candidates.length && <h3>Changes to promote</h3>}
        <ItemList items={promotedItems(picked(), replaced.value, force.value)} env={target.value} linked={false} />
      </>
    );
  };
  void compare();
  openDialog({
    get title() {
      const count = result.value.comparison && picked().length < keys.length ? `${picked().length} of ` : "";
      return `Promote ${keys.length === 1 ? keys[0] : count + counted(keys.length, "flag")} from ${source}`;
    },
    effect: () =>
      result.value.comparison && (
        <PromotionEffect of={{ comparison: result.value.comparison, picked: picked(), replaced: replaced.value, force: force.value }} />
      ),
    text: `The flags change in one write, which you can revert. ${plansNotPromoted}`,
    field: { label: "Reason" },
    wide: true,
    more: () => (
      <>
        <div class="field">
          <label for="promotion-target">Target environment</label>
          <select id="promotion-target" value={target.value} onChange={(e) => ((target.value = e.currentTarget.value), void compare())}>
            {targets.map((env) => (
              <option key={env}>{env}</option>
            ))}
          </select>
          {later().length > 0 && (
            <p class="small muted">
              To reach {later().join(", ")}, promote again from {target.value} afterwards.
            </p>
          )}
        </div>
        <Preview />
      </>
    ),
    get action() {
      return policyOf(target.value)?.requiredApprovals ? "Propose" : "Promote";
    },
    shows: [],
    act: async (reason) => {
      const { comparison, error } = result.value;
      const denied = whyNotAllowed("promotion.open", target.value);
      if (denied || !comparison || picked().length === 0) {
        if (error) {
          void compare();
        }
        const empty = result.value.candidates?.length ? "No flag is selected." : "There is nothing to promote.";
        throw new Error(denied ?? (comparison ? empty : "Wait for the comparison, then submit again."));
      }
      try {
        toast.value = { text: await promote({ comparison, picked: picked(), replaced: replaced.value, force: force.value }, reason) };
      } catch (e) {
        await compare();
        throw e;
      }
      done();
    },
  });
}
