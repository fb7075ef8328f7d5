// The New flag dialog. It creates a flag or config in several environments.
import { type Signal, signal } from "@preact/signals";
import { ApiError, isTaken } from "../server/api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { navigate, screen } from "../shared/address";
import { proposalFor } from "../reviews/change-draft";
import { type EditedRequest, withTitle } from "./draft";
import { validateFlag } from "./flag-editor";
import { keyFromName, uniqueName, withoutTargeting } from "../shared/flag-edits";
import { listNames } from "../shared/format";
import { Advanced, Icon } from "../parts/basics";
import { SelectField } from "../parts/choices";
import { errorText, openDialog, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import {
  actionOrRetry,
  defaultEnvironments,
  EnvironmentChoice,
  type Outcomes,
  succeeded,
  summarizeOutcomes,
  writeInEach,
} from "../parts/outcomes";
import { whyNotAllowed } from "../shared/permissions";
import { messageAt } from "../server/problems";
import { cacheFlag, environments, flags, loadReviews, refresh, self } from "../server/store";
import { checkKey, parseValue } from "../shared/values";
import { AutoApplyChoice } from "../parts/auto-apply";
import { canApplyOnApproval, dryRun, isProtected, launchesNeedApproval, showProposal, write } from "../server/write";
import { WriteEffect } from "../parts/effect";
import { JsonField } from "../parts/json-field";
import { EditedRequestFields } from "../reviews/edited-request";
import { DescriptionField, DetailFields } from "./flag-details";

interface Form {
  /** The fields that need no parsing. */
  details: FlagJson;
  /** The typed key. While it is undefined, the key follows the name. */
  key?: string;
  config: boolean;
  type: string;
  value: string;
  variants: { key: string; text: string }[];
  /** Indexes into variants. Unless on is chosen, the default is the off variant. */
  on?: number;
  off: number;
  envs: string[];
  problems: ProblemJson[];
}

type Change = (fields: Partial<Form>) => void;

const kinds = { flag: "Flag: variants and targeting", config: "Config: one value for all users" };
const types = { boolean: "boolean (on or off)", string: "string", number: "number", object: "JSON" };

const keyOf = (form: Form) => form.key?.trim() ?? keyFromName(form.details.name ?? "");

/** initialVariants serves the current behaviour while targeting is off. */
const initialVariants = (type: string): Pick<Form, "variants" | "on" | "off"> =>
  type === "boolean"
    ? {
        variants: [
          { key: "on", text: "true" },
          { key: "off", text: "false" },
        ],
        on: undefined,
        off: 1,
      }
    : {
        variants: [
          { key: "control", text: "" },
          { key: "treatment", text: "" },
        ],
        on: undefined,
        off: 0,
      };

/** parseForm returns the flag, and the problems of fields that cannot be parsed. */
function parseForm(form: Form): { flag: FlagJson; problems: ProblemJson[] } {
  const problems: ProblemJson[] = [];
  const attempt = <T,>(field: string, parse: () => T): T | undefined => {
    try {
      return parse();
    } catch (e) {
      problems.push({ field, message: errorText(e) });
      return undefined;
    }
  };
  const common = { ...form.details, name: form.details.name?.trim(), key: keyOf(form), type: form.type };
  attempt("/key", () => checkKey(common.key));
  if (form.config) {
    return { flag: { ...common, kind: "config", value: attempt("/value", () => parseValue(form.type, form.value)) }, problems };
  }
  const variants = form.variants.map(({ text, ...v }, i) => {
    attempt(`/variants/${i}/key`, () => checkKey(v.key.trim()));
    return { ...v, key: v.key.trim(), value: attempt(`/variants/${i}/value`, () => parseValue(form.type, text)) };
  });
  return {
    flag: { ...common, variants, off: variants[form.off]?.key, default: { variant: variants[form.on ?? form.off]?.key } },
    problems,
  };
}

function VariantRows({ form, change }: { form: Form; change: Change }) {
  const { variants, problems } = form;
  const put = (i: number, fields: Partial<Form["variants"][number]>) =>
    change({ variants: variants.map((v, j) => (j === i ? { ...v, ...fields } : v)) });
  const remove = (i: number) => {
    const shift = (index: number) => (index === i ? 0 : index > i ? index - 1 : index);
    change({
      variants: variants.filter((_, j) => j !== i),
      on: form.on === undefined || form.on === i ? undefined : shift(form.on),
      off: shift(form.off),
    });
  };
  return (
    <fieldset class="variant-rows">
      <legend class="label">Variants</legend>
      {variants.map((v, i) => (
        <div key={i}>
          <input
            aria-label={`Key of variant ${i + 1}`}
            placeholder="Key"
            autocomplete="off"
            aria-invalid={Boolean(messageAt(problems, `/variants/${i}/key`))}
            value={v.key}
            onInput={(e) => put(i, { key: e.currentTarget.value })}
          />
          {form.type === "object" ? (
            <JsonField compact label={`Value of variant ${i + 1}`} value={v.text} change={(text) => put(i, { text })} />
          ) : (
            <input
              aria-label={`Value of variant ${i + 1}`}
              placeholder={form.type === "string" ? "Empty string" : "Value"}
              autocomplete="off"
              aria-invalid={Boolean(messageAt(problems, `/variants/${i}/value`))}
              value={v.text}
              onInput={(e) => put(i, { text: e.currentTarget.value })}
            />
          )}
          {variants.length > 1 && (
            <button class="btn quiet" type="button" aria-label={`Remove variant ${i + 1}`} onClick={() => remove(i)}>
              ×
            </button>
          )}
          <ErrorMessage text={messageAt(problems, `/variants/${i}`)} />
        </div>
      ))}
      <button
        class="btn quiet"
        type="button"
        onClick={() => change({ variants: [...variants, { key: uniqueName("treatment", new Set(variants.map((v) => v.key))), text: "" }] })}
      >
        <Icon name="plus" />
        Add a variant
      </button>
    </fieldset>
  );
}

function Definition({ form, change }: { form: Form; change: Change }) {
  const setType = (type: string) => change({ type, ...((type === "boolean") !== (form.type === "boolean") && initialVariants(type)) });
  return (
    <>
      <div class="field-pair">
        <TextField
          id="flag-name"
          label="Name"
          focus
          value={form.details.name ?? ""}
          change={(name) => change({ details: { ...form.details, name } })}
          error={messageAt(form.problems, "/name")}
        />
        <TextField
          id="flag-key"
          label="Key"
          spellcheck={false}
          value={form.key ?? keyOf(form)}
          change={(key) => change({ key })}
          error={messageAt(form.problems, "/key")}
          hint="Used in code. It cannot be changed."
        />
        <SelectField id="flag-type" label="Type" value={form.type} options={Object.entries(types)} change={setType} />
      </div>
      {form.config && form.type === "object" ? (
        <JsonField
          label="Value"
          value={form.value}
          change={(value) => change({ value })}
          error={messageAt(form.problems, "/value")}
          hint="A config is served as soon as it is created."
        />
      ) : form.config ? (
        <TextField
          id="flag-value"
          label="Value"
          value={form.value}
          change={(value) => change({ value })}
          error={messageAt(form.problems, "/value")}
          hint="A config is served as soon as it is created."
        />
      ) : (
        form.type !== "boolean" && <VariantRows form={form} change={change} />
      )}
    </>
  );
}

function AdvancedDefinition({ form, change }: { form: Form; change: Change }) {
  const keys = Object.entries(form.variants.map((v) => v.key));
  return (
    <>
      <SelectField
        id="flag-kind"
        label="Kind"
        value={form.config ? "config" : "flag"}
        options={Object.entries(kinds)}
        change={(kind) => change({ config: kind === "config" })}
      />
      {!form.config && (
        <div class="field-pair">
          <SelectField
            id="flag-off"
            label="Off variant, while targeting is off"
            value={String(form.off)}
            options={keys}
            change={(i) => change({ off: Number(i) })}
          />
          <SelectField
            id="flag-on"
            label="Default, while targeting is on"
            value={String(form.on ?? form.off)}
            options={keys}
            change={(i) => change({ on: Number(i) })}
          />
        </div>
      )}
    </>
  );
}

/** startsRolloutsDirectly reports whether an environment needs approval to turn targeting on, but none to start a rollout. */
const startsRolloutsDirectly = (env: string) => isProtected(env) && !launchesNeedApproval(env);

/** readyForRollout returns the flag with targeting on and the off variant for all users, so that a rollout need not edit it. */
const readyForRollout = (flag: FlagJson): FlagJson => ({ ...flag, enabled: true, default: { variant: flag.off } });

function RolloutOption({ envs, checked, change }: { envs: string[]; checked: boolean; change: (checked: boolean) => void }) {
  return (
    <div class="option">
      <label class="check">
        <input type="checkbox" aria-describedby="flag-rollout-hint" checked={checked} onChange={(e) => change(e.currentTarget.checked)} />
        Prepare for a rollout in {envs.join(", ")}
      </label>
      <p class="small muted" id="flag-rollout-hint">
        Targeting starts on there, with the off variant as the default. A rollout with metrics then needs no second approval.
      </p>
    </div>
  );
}

/** defaultOwner returns an owner that keeps the flag within the scope of the caller's token. */
function defaultOwner(): string | undefined {
  const { token, actor } = self.value ?? {};
  const terms = [...(token?.scope ?? []), ...(token?.scopedRoles ?? []).flatMap((r) => r.scope ?? [])];
  return terms.find((term) => term.startsWith("owner:"))?.slice("owner:".length) ?? actor?.id;
}

/** createFlag creates a flag in one environment, or proposes it. */
export async function createFlag(env: string, flag: FlagJson, { request }: { request?: EditedRequest } = {}) {
  try {
    const { state, receipt } = await write(
      "FlagService/Put",
      { environment: env, flag, write: { expectedRevision: "0" } },
      await proposalFor(request, `New ${flag.kind ?? "flag"} ${flag.key}`, true),
    );
    cacheFlag(env, state);
    return receipt;
  } catch (e) {
    throw isTaken(e) ? new Error(`Flag ${flag.key} already exists in ${env}.`) : e;
  }
}

/** takenKeyError returns why a key cannot be created in all of the environments, or "". It reads them again, because the cache may lag. */
export async function takenKeyError(envs: string[], key: string): Promise<string> {
  await Promise.all(envs.map((env) => refresh(env, key)));
  const taken = envs.filter((env) => flags.value.get(env)?.has(key));
  const those = taken.length === 1 ? "that environment" : "those environments";
  return taken.length > 0 ? `Flag ${key} already exists in ${taken.join(", ")}. Choose another key, or deselect ${those}.` : "";
}

/** findProblems validates the form before anything is written, so that a mistake does not leave the flag in only some environments. */
async function findProblems(form: Form, envs: string[]): Promise<ProblemJson[]> {
  const { flag, problems } = parseForm(form);
  const message = !messageAt(problems, "/key") && (await takenKeyError(envs, flag.key ?? ""));
  if (message) {
    problems.push({ field: "/key", message });
  }
  return problems.length > 0 ? problems : validateFlag(envs[0] ?? "", flag);
}

/** checkForm shows the problems of a form at their fields, and fails if there are any. */
async function checkForm(form: Form, envs: string[], change: Change): Promise<void> {
  const problems = await findProblems(form, envs);
  if (problems.length > 0) {
    change({ problems });
    throw new ApiError("", "", problems);
  }
}

function Fields({ form, change, disabled }: { form: Form; change: Change; disabled?: boolean }) {
  return (
    <fieldset class="flag-form" disabled={disabled}>
      <Definition form={form} change={change} />
      <DescriptionField
        flag={form.details}
        problems={form.problems}
        change={(fields) => change({ details: { ...form.details, ...fields } })}
      />
      <Advanced open={form.config || ["/owner", "/tags", "/expires"].some((field) => messageAt(form.problems, field))}>
        <AdvancedDefinition form={form} change={change} />
        <DetailFields
          flag={form.details}
          problems={form.problems}
          change={(fields) => change({ details: { ...form.details, ...fields } })}
        />
      </Advanced>
    </fieldset>
  );
}

/** editNewFlag opens the dialog with the flag that a change request creates. */
export function editNewFlag(
  env: string,
  { key, kind, type = "boolean", value, variants, off, default: serve, ...details }: FlagJson,
  request: EditedRequest | undefined,
  done: () => void,
): void {
  const textOf = (v: unknown) => (v === undefined ? "" : typeof v === "string" ? v : JSON.stringify(v));
  const indexOf = (variant: string | undefined) => variants?.findIndex((v) => v.key === variant) ?? 0;
  const rows = variants
    ? { variants: variants.map((v) => ({ ...v, key: v.key ?? "", text: textOf(v.value) })), on: indexOf(serve?.variant), off: indexOf(off) }
    : initialVariants(type);
  const form = signal<Form>({ details, key, config: kind === "config", type, value: textOf(value), ...rows, envs: [env], problems: [] });
  const change: Change = (fields) => (form.value = { ...form.value, problems: [], ...fields });
  const edited = signal(request);
  openDialog({
    title: `New flag in ${env}`,
    wide: true,
    more: () => (
      <>
        <Fields form={form.value} change={change} />
        <EditedRequestFields request={edited.value} rename={(title) => (edited.value = withTitle(request, title))} generatesTitle />
      </>
    ),
    action: request || isProtected(env) ? "Propose" : "Create",
    shows: [],
    act: async () => {
      const sent = form.value;
      await checkForm(sent, [env], change);
      const { flag } = parseForm(sent);
      if (!showProposal(await createFlag(env, flag, { request: edited.value }), Boolean(request))) {
        navigate(screen({ env, flag: flag.key }));
      }
      done();
    },
  });
}

/** createTurnedOff opens the dialog that creates a flag of the environment source in env, without its targeting. */
export function createTurnedOff(env: string, source: string, original: FlagJson): void {
  const prepare = signal(false);
  const flag = () => (prepare.value ? readyForRollout(withoutTargeting(original)) : withoutTargeting(original));
  const variants = listNames((original.variants ?? []).map((v) => `“${v.key}”`));
  openDialog({
    title: `Create ${original.key} in ${env}?`,
    effect: () => <WriteEffect dryRun={() => dryRun("FlagService/Put", { environment: env, flag: flag() })} inputs={[prepare.value]} />,
    text: `It gets the variants that it has in ${source}: ${variants}. Its targets, rules and prerequisites are not copied.`,
    more: () =>
      original.off &&
      startsRolloutsDirectly(env) && <RolloutOption envs={[env]} checked={prepare.value} change={(checked) => (prepare.value = checked)} />,
    action: isProtected(env) ? "Propose" : "Create",
    shows: [],
    act: async () => {
      if (!showProposal(await createFlag(env, flag()))) {
        toast.value = { text: `Created ${original.key} in ${env}.` };
      }
    },
  });
}

/** newFlag opens the dialog. Afterwards it shows the flag or its change request, in the environment current unless that was deselected. */
export function newFlag(current: string): void {
  const options = () => environments.value.map(({ key: env = "" }) => ({ env, unavailable: whyNotAllowed("flag.put", env) }));
  const available = () =>
    options()
      .filter((o) => !o.unavailable)
      .map((o) => o.env);
  const form = signal<Form>({
    details: { owner: defaultOwner() },
    config: false,
    type: "boolean",
    value: "",
    ...initialVariants("boolean"),
    envs: defaultEnvironments(available(), current),
    problems: [],
  });
  const outcomes: Signal<Outcomes> = signal(new Map());
  const change: Change = (fields) => (form.value = { ...form.value, problems: [], ...fields });
  const prepare = signal(false);
  const preparable = () => (form.value.config ? [] : form.value.envs.filter(startsRolloutsDirectly));
  const started = () => [...outcomes.value.values()].some(succeeded);
  openDialog({
    title: "New flag",
    wide: true,
    more: () => (
      <>
        {/* A retry must create the same flag as in the environments that succeeded. */}
        <Fields form={form.value} change={change} disabled={started()} />
        <EnvironmentChoice
          label="Create in"
          options={options()}
          selected={form.value.envs}
          change={(envs) => change({ envs })}
          outcomes={outcomes.value}
          done="Created"
        />
        {preparable().length > 0 && (
          <RolloutOption envs={preparable()} checked={prepare.value} change={(checked) => (prepare.value = checked)} />
        )}
        {form.value.envs.some((env) => isProtected(env) && canApplyOnApproval(env)) && <AutoApplyChoice />}
      </>
    ),
    get action() {
      return actionOrRetry("Create", outcomes.value);
    },
    shows: [],
    act: async () => {
      const sent = form.value;
      const envs = available().filter((env) => sent.envs.includes(env));
      if (!started()) {
        if (envs.length === 0) {
          throw new Error("Select at least one environment.");
        }
        await checkForm(sent, envs, change);
      }
      const { flag } = parseForm(sent);
      await writeInEach(envs, outcomes, (env) =>
        createFlag(env, prepare.value && preparable().includes(env) ? readyForRollout(flag) : flag),
      );
      await loadReviews().catch(() => undefined); // the next poll loads them again and reports a failure
      const done = [...outcomes.value].filter(([, outcome]) => succeeded(outcome));
      const [env, outcome] = done.find(([other]) => other === current) ?? done[0] ?? [];
      navigate(screen(outcome?.changeId ? { env, review: outcome.changeId } : { env, flag: flag.key }));
      toast.value = { text: summarizeOutcomes(`Created ${flag.key}`, outcomes.value) + (env === current ? "" : ` You are now in ${env}.`) };
    },
  });
}
