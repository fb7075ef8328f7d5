// The dialogs that create, clone, reorder and delete environments.
import { navigate, screen } from "../shared/address";
import { api, isTaken } from "../server/api";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import { sameValue } from "../shared/field-save";
import { counted } from "../shared/format";
import { CheckField, formState } from "../parts/choices";
import { errorText, openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { shownEnvironment } from "../shared/shown-objects";
import { checkKey } from "../shared/values";
import { environments, poll } from "../server/store";
import { write } from "../server/write";
import { readEnvironment, readEnvironments } from "./policy-form";
import { environmentKeys, settingsChanged } from "./settings-section";

const NameField = ({ name, change }: { name: string; change: (name: string) => void }) => (
  <TextField id="environment-name" label="Display name (optional)" value={name} change={change} />
);

/** addEnvironment fails if the key is taken. The API alone would accept that, so that a script can be repeated. */
async function addEnvironment(key: string, name: string): Promise<void> {
  checkKey(key);
  await write("EnvironmentService/Create", { key, name: name.trim(), write: { expectedRevision: "0" } }).catch((e: unknown) => {
    throw isTaken(e) ? new Error(`Environment ${key} already exists. Choose another key, or copy flags into it with a promotion.`) : e;
  });
}

export function createEnvironment(): void {
  const form = formState({ name: "" });
  openDialog({
    title: "New environment",
    text: "The environment starts without flags, and comes last in the promotion order. Its key cannot be changed.",
    field: { label: "Key, such as staging", required: true },
    more: () => <NameField name={form.value.name} change={(name) => form.set({ name })} />,
    action: "Create",
    shows: [],
    act: async (key) => {
      await addEnvironment(key, form.value.name);
      await poll();
      settingsChanged(`Created: ${key}`);
    },
  });
}

async function killedFlags(environment: string): Promise<string[]> {
  const keys: string[] = [];
  let pageToken: string | undefined;
  do {
    const page = await api.read("FlagService/List", { environment, killed: true, includeArchived: true, pageSize: 1000, pageToken });
    keys.push(...(page.flags ?? []).map((state) => state.flag?.key ?? ""));
    pageToken = page.nextPageToken;
  } while (pageToken);
  return keys;
}

/**
 * copyContent copies flags, segments and templates into an empty environment, and returns a sentence on the result. Kills are not part of a
 * manifest, so it repeats them.
 */
async function copyContent(source: string, target: string): Promise<string> {
  const { manifest: { flags: definitions = [], segments = [], templates = [] } = {} } = await api.read("ManifestService/Export", {
    environment: source,
  });
  if (definitions.length + segments.length + templates.length === 0) {
    return `Created: ${target}`;
  }
  const request = { environment: target, manifest: { flags: definitions, segments, templates }, oneTime: true };
  const killed = await killedFlags(source);
  if ((await write("ManifestService/Apply", request, `Clone ${source}`)).proposed) {
    const killsNote = killed.length > 0 ? ` It does not include the kills of ${killed.join(", ")}.` : "";
    return `${target} is protected, so a change request with the copy was opened.${killsNote}`;
  }
  for (const key of killed) {
    await write("FlagService/Kill", { environment: target, key, reason: `Killed in ${source}` });
  }
  return `Cloned ${source} to ${target}: ${counted(definitions.length, "flag")} and ${counted(segments.length, "segment")}.`;
}

async function copyPolicy(source: string, target: string): Promise<void> {
  const { policy = {} } = await readEnvironment(source);
  // A response omits false and 0, which are not always the defaults.
  const fields = [...new Set([...Object.keys(policy), "protected", "requiredApprovals"])];
  await write("EnvironmentService/SetPolicy", { environment: target, policy, fields });
}

export function cloneEnvironment(source: string): void {
  const form = formState({ name: "", withPolicy: false });
  const opened = environments.value.find((e) => e.key === source) ?? { key: source };
  const shown = shownEnvironment(opened, (e) => [e.declaredRevision, form.value.withPolicy && e.policy]);
  // Cloning takes several writes. After a failure, the next attempt continues with the step that failed.
  const done = new Map<string, { copied?: string }>();
  openDialog({
    title: `Clone ${source}`,
    text: "The new environment gets the same flags, segments and rollout templates. Killed flags stay killed. Rollouts, schedules, experiments, metrics, the error budget and keys are not copied.",
    field: { label: "Key of the new environment", required: true },
    more: () => (
      <>
        <NameField name={form.value.name} change={(name) => form.set({ name })} />
        <CheckField
          id="clone-policy"
          label="Copy the policy too"
          value={form.value.withPolicy}
          change={(withPolicy) => form.set({ withPolicy })}
        />
      </>
    ),
    action: "Clone",
    shows: [shown],
    act: async (key) => {
      const progress = done.get(key) ?? {};
      if (!done.has(key)) {
        await addEnvironment(key, form.value.name);
        done.set(key, progress);
      }
      try {
        progress.copied ??= await copyContent(source, key);
        if (form.value.withPolicy) {
          await copyPolicy(source, key);
        }
      } catch (e) {
        throw new Error(`${key} was created, but the copy is incomplete. Choose Clone to continue. ${errorText(e)}`, { cause: e });
      }
      await poll();
      navigate(screen({ at: "settings", environment: key }));
      settingsChanged(progress.copied);
    },
  });
}

function OrderList({ order, change }: { order: string[]; change: (order: string[]) => void }) {
  const moveButton = (key: string, to: number, direction: "up" | "down") => {
    const blocked = to < 0 || to >= order.length;
    const move = (button: HTMLElement) => {
      const others = order.filter((other) => other !== key);
      change([...others.slice(0, to), key, ...others.slice(to)]);
      requestAnimationFrame(() => button.focus()); // an element loses the focus when it is moved
    };
    return (
      <button
        type="button"
        class="btn quiet"
        aria-label={`Move ${key} ${direction}`}
        aria-disabled={blocked}
        onClick={(e) => blocked || move(e.currentTarget)}
      >
        {direction === "up" ? "Up" : "Down"}
      </button>
    );
  };
  return (
    <ol class="order-list">
      {order.map((key, i) => (
        <li key={key}>
          <span class="muted">{i + 1}</span>
          <b>{key}</b>
          {moveButton(key, i - 1, "up")}
          {moveButton(key, i + 1, "down")}
        </li>
      ))}
    </ol>
  );
}

export function orderEnvironments(): void {
  const initial = environmentKeys();
  const form = formState({ opened: initial, order: initial });
  openDialog({
    title: "Promotion order",
    text: "Unless its policy names other sources, an environment accepts promotions from the preceding one.",
    more: () => {
      const { opened, order } = form.value;
      return (
        <>
          <OrderList order={order} change={(next) => form.set({ order: next })} />
          {order[0] !== opened[0] && !environments.value.some((e) => e.key === order[0] && e.policy?.protected) && (
            <p class="note harm">As the first environment, {order[0]} requires no approvals unless its policy sets a number.</p>
          )}
        </>
      );
    },
    action: "Save",
    shows: [],
    act: async () => {
      const current = (await readEnvironments()).map((e) => e.key ?? "");
      if (!sameValue(current, form.value.opened)) {
        form.set({ opened: current, order: current });
        throw new Error("Not saved: another user changed the environments. The list now shows their current order.");
      }
      await write("EnvironmentService/Order", { environments: form.value.order });
      await poll();
      settingsChanged("Saved the order.");
    },
  });
}

/** blockerText adds the settings that keep an environment from being deleted to the server's reasons. */
function blockerText(e: unknown, key: string): string {
  const all = environments.value;
  const remedies = [
    all.some((env) => env.key === key && env.policy?.protected) && "turn off Protected in its policy first",
    all.some((env) => env.key !== key && env.policy?.allowFrom?.includes(key)) && "choose other promotion sources in their policies",
  ];
  return [errorText(e), ...remedies].filter(Boolean).join("; ");
}

/** deleteEnvironment first makes a dry run, so that the user need not confirm a deletion that the server would reject. */
export async function deleteEnvironment(environment: EnvironmentJson): Promise<void> {
  const { key = "" } = environment;
  const shown = shownEnvironment(environment, (e) => e.revision);
  try {
    await write("EnvironmentService/Delete", { key, write: { dryRun: true } });
  } catch (e) {
    toast.value = { text: blockerText(e, key), harm: true };
    return;
  }
  openDialog({
    title: `Delete ${key}?`,
    get text() {
      const { flags = 0, segments = 0 } = shown.value;
      return (
        `This deletes ${counted(flags, "flag")} and ${counted(segments, "segment")} with their history. ` +
        `Only the audit log remains. This cannot be undone.`
      );
    },
    confirm: key,
    action: "Delete",
    danger: true,
    shows: [shown],
    act: async () => {
      await write("EnvironmentService/Delete", { key, write: { expectedRevision: shown.value.revision } });
      const next = new URLSearchParams(screen({ at: "settings" }));
      if (next.get("env") === key) {
        next.delete("env");
      }
      navigate(`?${next}`, true);
      await poll();
      settingsChanged(`Deleted: ${key}`);
    },
  });
}
