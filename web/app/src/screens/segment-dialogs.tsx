// The dialogs that create a segment, edit its details and delete it.
import { signal } from "@preact/signals";
import { api, ApiError } from "../api";
import type { SegmentJson, SegmentStateJson, SegmentSummaryJson } from "../api/hoist/v1/segment_pb";
import { navigate, screen } from "../address";
import { isProtected, writeOrPropose } from "../approval";
import { keepSegment } from "../draft";
import { counted } from "../format";
import { errorText, openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { missingRole, outOfScope } from "../permissions";
import { environments } from "../store";
import { checkKey } from "../values";
import { receiptToast } from "./schedules";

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

export const findSegment = async (env: string, key: string): Promise<SegmentSummaryJson | undefined> => (await listSegments(env, key)).find((s) => s.state?.segment?.key === key);

const detailFields = [
  { name: "name", label: "Name" },
  { name: "description", label: "Description" },
  { name: "owner", label: "Owner", hint: "The responsible team." },
  { name: "by", label: "Attribute", placeholder: "targetingKey", hint: "The context attribute that is compared with the keys, such as account_id." },
] as const;

/** createDetailsForm returns the fields of a segment's details, and a function that returns the edited ones. */
function createDetailsForm(segment: SegmentJson) {
  const typed = signal<Record<string, string>>({});
  return {
    render: () => detailFields.map(({ name, ...field }) => <TextField key={name} id={`segment-${name}`} {...field} value={typed.value[name] ?? segment[name] ?? ""} change={(text) => (typed.value = { ...typed.value, [name]: text })} />),
    edits: (): SegmentJson => Object.fromEntries(Object.entries(typed.value).map(([name, text]) => [name, text.trim()])),
  };
}

export function newSegment(env: string): void {
  const form = createDetailsForm({});
  openDialog({
    title: `New segment in ${env}`,
    text: "After you create it, add keys, upload a CSV file or write rules.",
    field: { label: "Key, such as beta-testers", required: true },
    more: form.render,
    action: isProtected(env) ? "Propose" : "Create",
    act: async (key) => {
      checkKey(key);
      try {
        const { receipt } = await writeOrPropose(env, `New segment ${key}`, (write) => api.write("SegmentService/Put", { environment: env, segment: { key, ...form.edits() }, write: { ...write, expectedRevision: "0" } }));
        navigate(screen(receipt?.changeId ? { review: receipt.changeId } : { at: "segments", segment: key }));
        toast.value = receiptToast(receipt, `Created: ${key}`);
      } catch (e) {
        throw e instanceof ApiError && e.code === "EXISTS" ? new Error(`Segment ${key} already exists in ${env}. Choose another key.`) : e;
      }
    },
  });
}

/** editDetails saves the edited fields onto the current segment, so that a colleague's edits of other fields are kept. */
export function editDetails(env: string, opened: SegmentJson, reload: () => Promise<unknown>): void {
  const form = createDetailsForm(opened);
  let seen = opened;
  openDialog({
    title: `Details of ${opened.key}`,
    text: `They apply to ${env} only.`,
    more: form.render,
    action: isProtected(env) ? "Propose" : "Save",
    act: async () => {
      const { segment = {}, revision } = (await api.read("SegmentService/Get", { environment: env, key: opened.key })).state ?? {};
      const edits = form.edits();
      const contested = detailFields.filter(({ name }) => name in edits && segment[name] !== seen[name]);
      seen = segment;
      if (contested.length > 0) {
        throw new Error(`Another user changed ${contested.map(({ name, label }) => `${label} to “${segment[name] ?? ""}”`).join(" and ")}. Submit again to overwrite that.`);
      }
      const { receipt } = await writeOrPropose(env, `Details of segment ${opened.key}`, (write) => api.write("SegmentService/Put", { environment: env, segment: { ...segment, ...edits }, write: { ...write, expectedRevision: revision } }));
      toast.value = receiptToast(receipt, `Saved: ${opened.key}`);
      await reload();
    },
  });
}

/** A segment in one environment, and why it cannot be deleted there. */
interface Copy {
  env: string;
  state?: SegmentStateJson;
  size?: number;
  blocker?: string;
}

/** findCopy returns nothing if the environment has no such segment. */
async function findCopy(env: string, key: string): Promise<Copy[]> {
  try {
    const { state, included } = (await findSegment(env, key)) ?? {};
    const role = missingRole("segment.delete", env);
    const users = state?.referrers?.map((name) => name.replace("/", " ")) ?? [];
    const blocker = users.length > 0 ? `used by ${users.slice(0, 3).join(", ")}${users.length > 3 ? ` and ${users.length - 3} more` : ""}` : role ? `requires the ${role} role` : outOfScope(state?.segment ?? {}, env);
    return state ? [{ env, state, size: included, blocker }] : [];
  } catch (e) {
    return [{ env, blocker: `could not be checked: ${errorText(e)}` }];
  }
}

/** deleteSegment offers every environment that has the segment. If some deletions fail, the dialog stays open for those. */
export async function deleteSegment(env: string, key: string): Promise<void> {
  const copies = (await Promise.all(environments.value.map((e) => findCopy(e.key ?? "", key)))).flat();
  const outcomes = signal<ReadonlyMap<string, "deleted" | "proposed">>(new Map());
  const available = () => copies.filter((c) => !c.blocker && !outcomes.value.has(c.env));
  const chosen = signal([env]);
  const selected = () => available().filter((c) => chosen.value.includes(c.env));
  openDialog({
    title: `Delete segment ${key}?`,
    text: "A segment can be deleted only where no flag or segment uses it. Its history is kept.",
    more: () => (
      <fieldset class="stack">
        <legend class="hide">Environments</legend>
        {available().length > 1 && (
          <label class="inline">
            <input type="checkbox" checked={selected().length === available().length} onChange={(e) => (chosen.value = e.currentTarget.checked ? copies.map((c) => c.env) : [])} />
            {copies.some((c) => c.blocker) ? "All available environments" : "All environments"}
          </label>
        )}
        {copies.map((c) => (
          <label class="inline" key={c.env}>
            <input type="checkbox" disabled={!available().includes(c)} checked={selected().includes(c)} onChange={(e) => (chosen.value = e.currentTarget.checked ? [...chosen.value, c.env] : chosen.value.filter((name) => name !== c.env))} />
            <span>
              <b>{c.env}</b> <span class="muted">{outcomes.value.get(c.env) ?? c.blocker ?? `${counted(c.size ?? 0, "key")}${isProtected(c.env) ? "; opens a change request" : ""}`}</span>
            </span>
          </label>
        ))}
      </fieldset>
    ),
    action: "Delete",
    danger: true,
    act: async () => {
      if (selected().length === 0) {
        throw new Error(available().length > 0 ? "Choose at least one environment." : "The segment cannot be deleted in any environment.");
      }
      const failures: string[] = [];
      for (const c of selected()) {
        try {
          const { receipt } = await writeOrPropose(c.env, `Delete segment ${key}`, (write) => api.write("SegmentService/Delete", { environment: c.env, key, write: { ...write, expectedRevision: c.state?.revision } }));
          outcomes.value = new Map(outcomes.value).set(c.env, receipt?.changeId ? "proposed" : "deleted");
          keepSegment(c.env, key, undefined);
        } catch (e) {
          failures.push(`Not deleted in ${c.env}: ${errorText(e)}`);
        }
      }
      if (failures.length > 0) {
        throw new Error(failures.join(" "));
      }
      const where = (outcome: string) => [...outcomes.value].filter(([, o]) => o === outcome).map(([name]) => name).join(", ");
      toast.value = { text: [where("deleted") && `Deleted ${key} in ${where("deleted")}.`, where("proposed") && `Change request opened for ${where("proposed")}; see Reviews.`].filter(Boolean).join(" ") };
      if (outcomes.value.get(env) === "deleted") {
        navigate(screen({ at: "segments" }));
      }
    },
  });
}
