// Finds the rejected promotions that their author has not replaced yet.
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";

/** A rejected promotion leaves the inbox by itself when it is this old, because a dismissal is stored in one browser only. */
const maxAgeMs = 14 * 24 * 3600 * 1000;

const keysOf = (p: PromotionJson) => [...(p.flagIds ?? []), ...(p.configIds ?? [])];

/** replaces reports whether a newer promotion has the same path, and either both select the same key or neither selects keys. */
const replaces = (newer: PromotionJson, p: PromotionJson) =>
  newer.status !== "CANCELLED" &&
  newer.sourceEnvironment === p.sourceEnvironment &&
  newer.targetEnvironment === p.targetEnvironment &&
  (newer.promotionType === "SELECTIVE" ? keysOf(newer).some((key) => keysOf(p).includes(key)) : p.promotionType !== "SELECTIVE");

/** rejectedPromotions takes the promotions of one author, newest first. */
export const rejectedPromotions = (own: PromotionJson[], now: number): PromotionJson[] =>
  own.filter(
    (p, i) =>
      p.status === "REJECTED" && now - Date.parse(p.createdAt ?? "") < maxAgeMs && !own.slice(0, i).some((newer) => replaces(newer, p)),
  );
