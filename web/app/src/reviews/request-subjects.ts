// What change requests and promotions affect. Their lists have no items, so each revision of a request is fetched once.
import { api } from "../server/api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { flagOf } from "./change-forms";
import { decodeRecord } from "../shared/diff";

interface Subjects {
  flags: string[];
  /** The owners of the flags and segments that the request writes, before and after it. */
  owners: string[];
  /** The source environment of a promotion. */
  source?: string;
}

const subjects = new Map<string, Subjects>();

export const versionOf = (change: ChangeJson) => `${change.id}@${change.revision}`;

/** subjectsOf returns undefined until loadSubjects has loaded the request. */
export const subjectsOf = (change: ChangeJson) => subjects.get(versionOf(change));

const maxWrittenFlags = 1000;

/** mayWrite reports whether a request may write a flag, without loading it. Its list of flags may be missing or cut off. */
export const mayWrite = ({ writtenFlags = [] }: ChangeJson, flag: string) =>
  writtenFlags.length === 0 || writtenFlags.length >= maxWrittenFlags || writtenFlags.includes(flag);

async function fetchSubjects({ id, kind }: ChangeJson): Promise<Subjects> {
  const loaded: Pick<PromotionJson, "items" | "sourceEnvironment"> | undefined =
    kind === "promotion"
      ? (await api.read("PromotionService/Get", { id })).promotion
      : (await api.read("ChangeService/Get", { id })).change;
  const items = loaded?.items ?? [];
  const records = items
    .filter((item) => ["flag", "config", "segment"].includes(item.kind ?? ""))
    .flatMap((item) => [item.before, item.after]);
  return {
    flags: items.flatMap((item) => flagOf(item) ?? []),
    owners: records.flatMap((record) => decodeRecord<{ owner?: string }>(record)?.owner ?? []),
    source: loaded?.sourceEnvironment,
  };
}

const maxConcurrentReads = 4;

export async function loadSubjects(changes: ChangeJson[]): Promise<void> {
  const missing = changes.filter((change) => !subjectsOf(change));
  const fetchMissing = async () => {
    for (let change = missing.shift(); change; change = missing.shift()) {
      subjects.set(versionOf(change), await fetchSubjects(change));
    }
  };
  await Promise.all(Array.from({ length: maxConcurrentReads }, fetchMissing));
}
