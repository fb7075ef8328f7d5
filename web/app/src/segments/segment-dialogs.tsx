// The dialogs that create a segment, edit its details and delete it.
import { signal } from "@preact/signals";
import { api, ApiError } from "../server/api";
import type { SegmentJson, SegmentSummaryJson } from "../api/hoist/v1/segment_pb";
import { navigate, screen } from "../shared/address";
import { keepSegment } from "../flags/draft";
import { keyFromName } from "../shared/flag-edits";
import { Advanced } from "../parts/basics";
import { errorText, openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import {
  actionOrRetry,
  EnvironmentChoice,
  type Outcomes,
  succeeded,
  summarizeOutcomes,
  defaultEnvironments,
  writeInEach,
} from "../parts/outcomes";
import { whyNotAllowed } from "../shared/permissions";
import { Shown } from "../shared/shown";
import { environments, reviews } from "../server/store";
import { checkKey } from "../shared/values";
import { dryRun, isProtected, reportWrite, write } from "../server/write";
import { EnvironmentEffects, WriteEffect } from "../parts/effect";

/** listSegments returns the segments whose key, name or description contains query, without their keys. */
export async function listSegments(env: string, query = ""): Promise<SegmentSummaryJson[]> {
  const all: SegmentSummaryJson[] = [];
  let pageToken = "";
  do {
    const page = await api.read("SegmentService/List", { environment: env, query, pageSize: 1000, pageToken });
    all.push(...(page.segments ?? []));
    pageToken = page.nextPageToken ?? "";
  } while (pageToken);
  return all;
}

export const findSegment = async (env: string, key: string): Promise<SegmentSummaryJson | undefined> =>
  (await listSegments(env, key)).find((s) => s.state?.segment?.key === key);

/** requestsUsing returns the open change requests after which a flag or another segment would use a segment. */
export const requestsUsing = (env: string, key: string) =>
  reviews.value.filter((c) => c.environment === env && c.usedSegments?.includes(key));

const detailFields = [
  { name: "name", label: "Name", focus: true },
  { name: "description", label: "Description" },
  { name: "owner", label: "Owner", hint: "The responsible team." },
  {
    name: "by",
    label: "Attribute",
    hint: "The context attribute that is compared with the keys, such as account_id. If it is empty, the targeting key is compared.",
  },
] as const;

/** createDetailsForm returns the fields of a segment's details, and a function that returns the edited ones. */
export function createDetailsForm(segment: SegmentJson) {
  const typed = signal<Record<string, string>>({});
  return {
    render: () =>
      detailFields.map(({ name, ...field }) => (
        <TextField
          key={name}
          id={`segment-${name}`}
          {...field}
          value={typed.value[name] ?? segment[name] ?? ""}
          change={(text) => (typed.value = { ...typed.value, [name]: text })}
        />
      )),
    edits: (): SegmentJson => Object.fromEntries(Object.entries(typed.value).map(([name, text]) => [name, text.trim()])),
  };
}

async function create(env: string, segment: SegmentJson) {
  try {
    return (
      await write("SegmentService/Put", { environment: env, segment, write: { expectedRevision: "0" } }, `New segment ${segment.key}`)
    ).receipt;
  } catch (e) {
    throw e instanceof ApiError && e.code === "EXISTS" ? new Error(`Segment ${segment.key} already exists in ${env}.`) : e;
  }
}

/** newSegment opens the dialog. Afterwards it shows the segment, in the environment current if it was created there. */
export function newSegment(current: string): void {
  const form = createDetailsForm({});
  const typedKey = signal<string | undefined>(undefined);
  const key = () => typedKey.value ?? keyFromName(form.edits().name ?? "");
  const options = environments.value.map(({ key: env = "" }) => ({ env, unavailable: whyNotAllowed("segment.put", env) }));
  const available = options.filter((o) => !o.unavailable).map((o) => o.env);
  const selected = signal(defaultEnvironments(available, current));
  const outcomes = signal<Outcomes>(new Map());
  const started = () => [...outcomes.value.values()].some(succeeded);
  openDialog({
    title: "New segment",
    text: "After you create it, add keys, upload a CSV file or write rules. Each environment has its own members.",
    wide: true,
    more: () => {
      const [name, description, ...advanced] = form.render();
      return (
        <>
          {/* A retry must create the same segment as in the environments that succeeded. */}
          <fieldset class="flag-form" disabled={started()}>
            <div class="field-pair">
              {name}
              <TextField
                id="segment-key"
                label="Key"
                spellcheck={false}
                value={key()}
                change={(text) => (typedKey.value = text)}
                hint="Used in rules. It cannot be changed later."
              />
            </div>
            {description}
            <Advanced>{advanced}</Advanced>
          </fieldset>
          <EnvironmentChoice
            label="Create in"
            options={options}
            selected={selected.value}
            change={(envs) => (selected.value = envs)}
            outcomes={outcomes.value}
            done="Created"
          />
        </>
      );
    },
    get action() {
      return actionOrRetry("Create", outcomes.value);
    },
    shows: [],
    act: async () => {
      const [segment, envs] = [{ ...form.edits(), key: key().trim() }, selected.value];
      checkKey(segment.key);
      if (envs.length === 0) {
        throw new Error("Select at least one environment.");
      }
      if (!started()) {
        // Checked before anything is written, so that a taken key does not leave the segment in only some environments.
        const taken = (await Promise.all(envs.map(async (env) => ((await findSegment(env, segment.key)) ? [env] : [])))).flat();
        if (taken.length > 0) {
          const those = taken.length === 1 ? "that environment" : "those environments";
          throw new Error(`Segment ${segment.key} already exists in ${taken.join(", ")}. Choose another key, or deselect ${those}.`);
        }
      }
      await writeInEach(envs, outcomes, (env) => create(env, segment));
      const done = [...outcomes.value].filter(([, outcome]) => succeeded(outcome));
      const [env, outcome] = done.find(([other]) => other === current) ?? done[0] ?? [];
      navigate(screen(outcome?.changeId ? { env, review: outcome.changeId } : { env, at: "segments", segment: segment.key }));
      toast.value = {
        text: summarizeOutcomes(`Created ${segment.key}`, outcomes.value) + (env === current ? "" : ` You are now in ${env}.`),
      };
    },
  });
}

/** editDetails saves the edited fields onto the current segment, so that a colleague's edits of other fields are kept. */
export function editDetails(env: string, opened: SegmentJson, reload: () => Promise<unknown>): void {
  const form = createDetailsForm(opened);
  let seen = opened;
  openDialog({
    title: `Details of ${opened.key}`,
    effect: () => {
      const { by = opened.by ?? "" } = form.edits(); // no other detail changes who is a member
      const segment = { ...opened, by };
      return (
        by !== (opened.by ?? "") && <WriteEffect dryRun={() => dryRun("SegmentService/Put", { environment: env, segment })} inputs={[by]} />
      );
    },
    text: `They apply to ${env} only.`,
    more: form.render,
    action: isProtected(env) ? "Propose" : "Save",
    shows: [],
    act: async () => {
      const { segment = {}, revision } = (await api.read("SegmentService/Get", { environment: env, key: opened.key })).state ?? {};
      const edits = form.edits();
      const contested = detailFields.filter(({ name }) => name in edits && segment[name] !== seen[name]);
      seen = segment;
      if (contested.length > 0) {
        const changed = contested.map(({ name, label }) => `${label} to “${segment[name] ?? ""}”`).join(" and ");
        throw new Error(`Another user changed ${changed}. Submit again to overwrite that.`);
      }
      const { receipt } = await write(
        "SegmentService/Put",
        { environment: env, segment: { ...segment, ...edits }, write: { expectedRevision: revision } },
        `Details of segment ${opened.key}`,
      );
      reportWrite(receipt, `Saved: ${opened.key}`);
      await reload();
    },
  });
}

/** findCopy returns a segment's revision in one environment, or why it cannot be deleted there. */
async function findCopy(env: string, key: string): Promise<{ env: string; revision?: string; unavailable?: string }> {
  try {
    const { segment, revision, referrers = [] } = (await findSegment(env, key))?.state ?? {};
    const others = referrers.length > 3 ? ` and ${referrers.length - 3} more` : "";
    const users = `${referrers.slice(0, 3).join(", ").replaceAll("/", " ")}${others}`;
    return {
      env,
      revision,
      unavailable: !segment ? "Not defined" : users ? `Used by ${users}` : whyNotAllowed("segment.delete", env, segment),
    };
  } catch (e) {
    return { env, unavailable: `Could not be checked: ${errorText(e)}` };
  }
}

/** deleteSegment offers every environment. If some deletions fail, the dialog stays open for those. */
export async function deleteSegment(current: string, key: string): Promise<void> {
  const shown = (await Promise.all(environments.value.map((e) => findCopy(e.key ?? "", key)))).map(
    (copy) =>
      new Shown(copy, {
        name: `segment ${key} in ${copy.env}`,
        read: () => findCopy(copy.env, key),
        essence: (c) => c,
        events: () => [{ environment: copy.env, target: `segment/${key}` }],
        revision: (c) => c.revision,
      }),
  );
  const copies = () => shown.map((s) => s.value);
  const outcomes = signal<Outcomes>(new Map());
  const selected = signal([current]);
  const deletable = () => copies().filter((c) => !c.unavailable && selected.value.includes(c.env));
  openDialog({
    title: `Delete segment ${key}?`,
    effect: () => (
      <EnvironmentEffects
        envs={deletable().flatMap(({ env }) => (succeeded(outcomes.value.get(env)) ? [] : [env]))}
        dryRun={(env) => dryRun("SegmentService/Delete", { environment: env, key })}
      />
    ),
    text: "A segment can be deleted only where no flag or segment uses it. Its history is kept.",
    wide: true,
    more: () => (
      <EnvironmentChoice
        options={copies()}
        selected={selected.value}
        change={(envs) => (selected.value = envs)}
        outcomes={outcomes.value}
        done="Deleted"
      />
    ),
    action: "Delete",
    danger: true,
    shows: () => deletable().flatMap(({ env }) => (succeeded(outcomes.value.get(env)) ? [] : shown.filter((s) => s.value.env === env))),
    act: async () => {
      const targets = deletable();
      if (targets.length === 0) {
        throw new Error("Select an environment in which the segment can be deleted.");
      }
      await writeInEach(
        targets.map((c) => c.env),
        outcomes,
        async (env) => {
          const expectedRevision = targets.find((c) => c.env === env)?.revision;
          const { receipt } = await write(
            "SegmentService/Delete",
            { environment: env, key, write: { expectedRevision } },
            `Delete segment ${key}`,
          );
          keepSegment(env, key, undefined);
          return receipt;
        },
      );
      toast.value = { text: summarizeOutcomes(`Deleted ${key}`, outcomes.value) };
      const here = outcomes.value.get(current);
      if (succeeded(here) && !here?.changeId) {
        navigate(screen({ at: "segments" }));
      }
    },
  });
}
