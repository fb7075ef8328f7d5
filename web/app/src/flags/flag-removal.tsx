// The dialog that archives, unarchives or deletes flags in one or several environments.
import { type Signal, signal } from "@preact/signals";
import { isUnconfirmed, api } from "../server/api";
import type { ReceiptJson, WriteOptionsJson } from "../api/hoist/v1/common_pb";
import { keepDraft } from "./draft";
import { combineEffects } from "../shared/effect-text";
import { dependentsOf } from "../shared/flag-edits";
import { counted, listNames } from "../shared/format";
import { formatInstant } from "../shared/local-time";
import { Fact } from "../parts/basics";
import { errorText, openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { EnvironmentChoice, type Outcomes, succeeded, summarizeOutcomes, writeInEach } from "../parts/outcomes";
import { PagedNames } from "../parts/paged";
import { whyNotAllowed } from "../shared/permissions";
import { describeWarning, warningsOf } from "../server/problems";
import { shownFlags } from "../shared/shown-objects";
import { cacheFlag, environments, flags, refresh } from "../server/store";
import { isProtected, type Proposal, write, type Written } from "../server/write";
import { effectOf, EnvironmentEffects, usePreview } from "../parts/effect";

export type Removal = "archive" | "unarchive" | "delete";

const wording = {
  archive: {
    action: "Archive",
    done: "Archived",
    text: "The definition and the history of an archived flag are kept, and you can unarchive it.",
  },
  unarchive: { action: "Unarchive", done: "Unarchived", text: "An unarchived flag has the targeting that it had before." },
  delete: {
    action: "Delete",
    done: "Deleted",
    text: "The usage data of a deleted flag is erased.",
  },
};

/**
 * affectedKeys returns the flags that the removal would change in an environment. Dependent flags come first, because they block the
 * others.
 */
function affectedKeys(removal: Removal, env: string, keys: string[]): string[] {
  const found = keys
    .flatMap((key) => flags.value.get(env)?.get(key)?.flag ?? [])
    .filter((f) => removal === "delete" || Boolean(f.archived) !== (removal === "archive"));
  const active = found.map((f) => ({ ...f, archived: false }));
  const ranked = found.map(({ key = "" }) => ({ key, dependents: dependentsOf(key, active).length }));
  return ranked.sort((a, b) => (removal === "unarchive" ? -1 : 1) * (a.dependents - b.dependents)).map((f) => f.key);
}

const send = (removal: Removal, environment: string, key: string, options: WriteOptionsJson, proposal: Proposal) =>
  removal === "delete"
    ? write("FlagService/Delete", { environment, key, write: options }, proposal)
    : write("FlagService/SetArchived", { environment, key, archived: removal === "archive", write: options }, proposal);

/** The number of flags per environment that get a dry run before the confirmation. */
const maxChecked = 20;

/** What the dry runs of one environment report. */
interface Check {
  results: Written[];
  /** Applications that use the flags, and reasons why the write would fail. */
  warnings: string[];
  /** The number of flags without a successful dry run. */
  unexamined: number;
}

/** describeUse returns what the usage counts report about archived flags. Removing those changes no result, so a dry run does not warn. */
async function describeUse(environment: string, keys: string[]): Promise<string[]> {
  const { flags: counts = [], bulkReaders = [], coverage } = await api.read("UsageService/List", { environment, keys, include: ["flags"] });
  const uses = counts.flatMap(({ key, lastUsed, evaluations, applications = [] }) => {
    const names = listNames([...new Set(applications.map((a) => a.application ?? ""))]) || "applications";
    const amount = evaluations ? `${counted(Number(evaluations), "evaluation")} in 24 hours, ` : "";
    return lastUsed ? [`${key} is archived, but is still evaluated by ${names} (${amount}last on ${formatInstant(lastUsed)}).`] : [];
  });
  const silent = listNames([...new Set(bulkReaders.flatMap((r) => (r.reportsUsage ? [] : (r.application ?? []))))]);
  const caveats = [
    ...(silent ? [`No evaluation was reported, but ${silent} read all flags at once and may not report which they use.`] : []),
    ...(coverage?.gaps ?? []).map((gap) => `Usage is partial: ${gap.message}`),
  ];
  return uses.length > 0 ? uses : caveats;
}

async function checkRemoval(removal: Removal, env: string, keys: string[]): Promise<Check> {
  const all = [...(flags.value.get(env)?.values() ?? [])].flatMap((f) => f.flag ?? []);
  const check = async (key: string): Promise<{ result?: Written; warnings: string[] }> => {
    const dependents = removal === "unarchive" ? [] : dependentsOf(key, all);
    const blocking = dependents.filter((other) => !keys.includes(other));
    if (blocking.length > 0) {
      const listed = blocking.slice(0, 10).join(", ") + (blocking.length > 10 ? ", …" : "");
      return { warnings: [`${key} cannot be ${removal}d while other flags depend on it: ${listed}. Remove the dependency first.`] };
    }
    if (dependents.length > 0) {
      return { warnings: [`${key} was not checked for use, because selected flags depend on it.`] }; // its dry run would fail
    }
    return send(removal, env, key, { dryRun: true }, "Validation").then(
      (result) => ({ result, warnings: warningsOf(result.receipt).map(describeWarning) }),
      (e: unknown) => ({ warnings: [errorText(e)] }),
    );
  };
  const checked = await Promise.all(keys.slice(0, maxChecked).map(check));
  const archived = removal === "delete" ? all.flatMap((f) => (f.archived && keys.includes(f.key ?? "") ? (f.key ?? []) : [])) : [];
  const uses =
    archived.length > 0
      ? await describeUse(env, archived.slice(0, maxChecked)).catch((e: unknown) => [`Usage is unknown: ${errorText(e)}`])
      : [];
  const results = checked.flatMap((c) => c.result ?? []);
  const unchecked = keys.length > maxChecked ? [`Only the first ${maxChecked} of ${keys.length} flags were checked for use.`] : [];
  return {
    results,
    warnings: [...new Set(checked.flatMap((c) => c.warnings)), ...uses, ...unchecked],
    unexamined: keys.length - results.length,
  };
}

/** asDryRun returns the result that one dry run for all flags would have. It fails if no flag could be examined. */
function asDryRun({ results, warnings, unexamined }: Check): Written {
  if (results.length === 0) {
    throw new Error(warnings[0]);
  }
  const effects = results.flatMap((result) => effectOf(result).effect ?? []);
  return { proposed: false, receipt: { changed: true, effect: effects.length > 0 ? combineEffects(effects, unexamined) : undefined } };
}

function Warnings({ env, check }: { env: string; check: () => Promise<Check> }) {
  const warnings = usePreview(check, []).data?.warnings;
  if (!warnings) {
    return <Fact icon="clock">Checking usage in {env}…</Fact>;
  }
  return warnings.length === 0 ? (
    <Fact icon="check">No use was reported in {env} in the last 24 hours.</Fact>
  ) : (
    <>
      {warnings.map((warning) => (
        <Fact key={warning} icon="warn">
          <b>{env}:</b> {warning}
        </Fact>
      ))}
    </>
  );
}

/** removeFlags opens the dialog with the environment current selected. It calls done when all selected environments have succeeded. */
export function removeFlags(removal: Removal, current: string, keys: string[], done?: () => void): void {
  const words = wording[removal];
  const subject = keys.length === 1 ? (keys[0] ?? "") : `${keys.length} flags`;
  const selected = signal([current]);
  const comment = signal("");
  const outcomes: Signal<Outcomes> = signal(new Map());
  /** The change request of each environment, which collects all flags, and the flags that it already contains. */
  const proposals = new Map<string, { receipt: ReceiptJson; keys: string[] }>();
  const unavailable = (env: string) => {
    const affected = affectedKeys(removal, env, keys);
    if (affected.length === 0) {
      if (!flags.value.has(env)) {
        return "Loading…";
      }
      if (keys.some((key) => flags.value.get(env)?.has(key))) {
        return removal === "archive" ? "Already archived" : "Not archived";
      }
      return "Not defined";
    }
    return affected
      .map((key) => whyNotAllowed(removal === "delete" ? "flag.delete" : "flag.archive", env, flags.value.get(env)?.get(key)?.flag))
      .find(Boolean);
  };
  const options = () => environments.value.map(({ key: env = "" }) => ({ env, unavailable: unavailable(env) }));
  const pending = () =>
    options()
      .filter((o) => !o.unavailable && selected.value.includes(o.env) && !succeeded(outcomes.value.get(o.env)))
      .map((o) => o.env);
  /** The flags of each environment, as they were when the dialog first checked them or last wrote them. */
  const shown = new Map([[current, shownFlags(current, keys)]]);
  const versionOf = (env: string) => `${env} ${keys.map((key) => flags.value.get(env)?.get(key)?.revision).join()}`;
  const checks = new Map<string, Promise<Check>>();
  /** The environments for which the dialog has shown a risk, which the next click therefore confirms. */
  const warned = new Set<string>();
  const startCheck = async (env: string) => {
    const result = await checkRemoval(removal, env, affectedKeys(removal, env, keys));
    if (result.warnings.length > 0) {
      warned.add(env);
    }
    return result;
  };
  const check = (env: string) => {
    shown.set(env, shown.get(env) ?? shownFlags(env, keys));
    const started = checks.get(versionOf(env)) ?? startCheck(env);
    checks.set(versionOf(env), started);
    return started;
  };
  /** The environments whose risk was shown before the last click. A warning that arrives after a click is not confirmed by it. */
  let confirmedEnvs: string[] = [];
  const removeIn = async (env: string) => {
    const confirmed = confirmedEnvs.includes(env);
    for (const key of affectedKeys(removal, env, keys).filter((k) => !proposals.get(env)?.keys.includes(k))) {
      const open = proposals.get(env);
      const expectedRevision = shown.get(env)?.value[keys.indexOf(key)]?.revision;
      const { state, receipt } = await send(
        removal,
        env,
        key,
        { comment: comment.value.trim(), confirmed, expectedRevision },
        open ? { replaces: open.receipt.changeId ?? "" } : `${words.action} ${subject}`,
      ).catch((e: unknown) => {
        if (isUnconfirmed(e)) {
          warned.add(env);
        }
        throw e;
      });
      if (receipt && (open || receipt.changeId)) {
        proposals.set(env, { receipt: open?.receipt ?? receipt, keys: [...(open?.keys ?? []), key] });
      } else if (removal === "delete") {
        keepDraft(env, key, undefined);
        await refresh(env, key).catch(() => undefined); // the flag is deleted, and the next poll removes it from the cache
      } else {
        cacheFlag(env, state);
      }
    }
    return proposals.get(env)?.receipt;
  };
  openDialog({
    title: `${words.action} ${subject}?`,
    effect: () => <EnvironmentEffects envs={pending()} dryRun={async (env) => asDryRun(await check(env))} />,
    text: words.text,
    wide: true,
    danger: removal === "delete",
    confirm: removal === "delete" ? subject : undefined,
    more: () => (
      <>
        {keys.length > 1 && (
          <p class="small key-list">
            <PagedNames names={keys} pageSize={50} />
          </p>
        )}
        <EnvironmentChoice
          options={options()}
          selected={selected.value}
          change={(envs) => (selected.value = envs)}
          outcomes={outcomes.value}
          done={words.done}
        />
        {removal !== "unarchive" && (
          <ul class="facts" aria-label="Usage" aria-live="polite">
            {pending().map((env) => (
              <Warnings key={versionOf(env)} env={env} check={() => check(env)} />
            ))}
          </ul>
        )}
        <TextField id="removal-reason" label="Reason" value={comment.value} change={(text) => (comment.value = text)} />
      </>
    ),
    get action() {
      if ([...outcomes.value.values()].some((o) => o.error)) {
        return "Retry";
      }
      const proposed = pending().filter(isProtected).length;
      return proposed === 0 ? words.action : proposed === pending().length ? `Propose to ${removal}` : `${words.action} and propose`;
    },
    shows: () => {
      confirmedEnvs = [...warned];
      return pending().flatMap((env) => shown.get(env) ?? []);
    },
    act: async () => {
      if (pending().length === 0 && ![...outcomes.value.values()].some(succeeded)) {
        throw new Error("Select at least one environment.");
      }
      await writeInEach(pending(), outcomes, (env) => removeIn(env).finally(() => shown.set(env, shownFlags(env, keys))));
      done?.();
      toast.value = { text: summarizeOutcomes(`${words.done} ${subject}`, outcomes.value) };
    },
  });
}
