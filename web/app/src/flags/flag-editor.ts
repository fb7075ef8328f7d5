// Connects the sections of the flag screen to the flag's draft.
import { ApiError } from "../server/api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { draftOf, keepDraft } from "./draft";
import { mistakesIn } from "./mistakes";
import { whyNotAllowed } from "../shared/permissions";
import { dryRun } from "../server/write";
import { warningsOf } from "../server/problems";

export interface FlagEditor {
  env: string;
  /** The saved flag as it is now. */
  state: FlagStateJson;
  /** The draft, or else the saved flag. */
  flag: FlagJson;
  /** The version that the draft started from. */
  before: FlagJson;
  edited: boolean;
  /** The saved flag is off and has no rules, so that its first rule or target makes a pilot. */
  unreleased: boolean;
  problems: ProblemJson[];
  /** The lint findings of flag. */
  warnings: ProblemJson[];
  /** Why the caller cannot edit the flag, if that is the case. */
  readOnly: string | undefined;
  /** Replaces fields of the draft. A new draft is based on state, so that a concurrent save is detected. */
  change: (fields: FlagJson) => void;
  /** The position of the targeting switch. */
  targetingOn: boolean;
  setTargeting: (on: boolean) => void;
}

/** isSwitchedOn returns the position of the switch for the saved flag. Its status includes schedules, which can override the definition. */
const isSwitchedOn = ({ status, flag }: FlagStateJson) => status === "on" || (status !== "off" && Boolean(flag?.enabled));

/** editorOf returns the editor of a flag. draftWarnings are the warnings of the draft's dry run. */
export function editorOf(env: string, state: FlagStateJson, draftWarnings: ProblemJson[] = []): FlagEditor {
  const key = state.flag?.key ?? "";
  const draft = draftOf(env, key);
  const base = draft?.base ?? state;
  const flag = draft?.flag ?? state.flag ?? {};
  const mistakes = mistakesIn(draftWarnings, flag.rules, base.flag?.rules);
  const savedOn = draft?.replaces || base.revision !== state.revision ? Boolean(base.flag?.enabled) : isSwitchedOn(state);
  const setTargeting = (on: boolean) => {
    const [switched, enabled] = on === savedOn ? [undefined, base.flag?.enabled] : [on, on || undefined];
    keepDraft(env, key, { flag: { ...flag, enabled }, switched, base, problems: [] });
  };
  return {
    targetingOn: draft?.switched ?? (!flag.enabled === !base.flag?.enabled ? savedOn : Boolean(flag.enabled)),
    setTargeting,
    env,
    state,
    flag,
    before: base.flag ?? {},
    edited: Boolean(draft),
    unreleased: state.status === "off" && !base.flag?.rules?.length,
    problems: [...(draft?.problems ?? []), ...mistakes],
    warnings: draft ? draftWarnings.filter((w) => !mistakes.includes(w)) : warningsOf({ warningDetails: state.findings }),
    readOnly: whyNotAllowed("flag.put", env, state.flag),
    change: (fields) => keepDraft(env, key, { flag: { ...flag, ...fields }, base, problems: [] }),
  };
}

/**
 * validateFlag returns the problems that the server finds in a dry run. Other failures, such as a freeze, are reported by the real write.
 */
export async function validateFlag(env: string, flag: FlagJson): Promise<ProblemJson[]> {
  try {
    await dryRun("FlagService/Put", { environment: env, flag });
    return [];
  } catch (e) {
    if (e instanceof ApiError && e.code) {
      return e.problems;
    }
    throw e;
  }
}
