// Finds what lists a key, such as a customer's, for the flag list and for the search in the top bar.
import { api } from "../server/api";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { clausesOf } from "./context";
import { readAllPages } from "../server/pages";
import { flags } from "../server/store";

/** listSegments returns the segments that list the key mentions, or all segments if it is empty. */
export async function listSegments(
  environment: string,
  mentions: string,
  signal?: AbortSignal,
  ignoreCase?: boolean,
): Promise<SegmentJson[]> {
  const pages = await readAllPages((pageToken) =>
    api.read("SegmentService/List", { environment, mentions, ignoreCase, pageSize: 1000, pageToken }, signal),
  );
  return pages.flatMap((page) => page.segments ?? []).flatMap((s) => s.state?.segment ?? []);
}

/**
 * findMentions returns the keys of the segments that list a key, and of the flags that list it themselves or through such a segment. If
 * there are none, it returns those that list the key in another case, which is a different key, and sets otherCase.
 */
export async function findMentions(
  environment: string,
  mentions: string,
  signal: AbortSignal,
  ignoreCase?: true,
): Promise<{ flags: string[]; segments: string[]; otherCase?: true }> {
  const [pages, listing] = await Promise.all([
    readAllPages((pageToken) =>
      api.read("FlagService/List", { environment, mentions, ignoreCase, includeArchived: true, pageSize: 1000, pageToken }, signal),
    ),
    listSegments(environment, mentions, signal, ignoreCase),
  ]);
  const direct = pages.flatMap((page) => page.flags ?? []);
  const segments = listing.map((s) => s.key ?? "");
  if (direct.length + segments.length === 0 && !ignoreCase) {
    return findMentions(environment, mentions, signal, true);
  }
  const all = segments.length > 0 ? await listSegments(environment, "", signal) : []; // a segment can include another
  const indirect = [...(flags.value.get(environment)?.values() ?? [])].filter(
    ({ flag = {} }) =>
      all.length > 0 && clausesOf(flag, all).some((c) => c.operator === "segment" && segments.some((key) => c.values?.includes(key))),
  );
  return { flags: [...new Set([...direct, ...indirect].map((state) => state.flag?.key ?? ""))], segments, otherCase: ignoreCase };
}
