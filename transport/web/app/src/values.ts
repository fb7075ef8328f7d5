// Values of flags as people type them.
import type { FlagJson, VariantJson } from "./api/hoist/v1/flag_pb";

type Value = NonNullable<VariantJson["value"]>;

/** parseValue reads a value of a flag's type, or throws what to write instead. */
export function parseValue(type: string | undefined, text: string): Value {
  const trimmed = text.trim();
  switch (type) {
    case "string":
      return text;
    case "boolean":
      if (trimmed !== "true" && trimmed !== "false") {
        throw new Error("The value is neither true nor false. Write one of the two.");
      }
      return trimmed === "true";
    case "number":
      if (!/^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(trimmed) || !Number.isFinite(Number(trimmed))) {
        throw new Error("The value is no number. Write one such as 20 or 1.5, without a unit.");
      }
      if (/^-?\d+$/.test(trimmed) && !Number.isSafeInteger(Number(trimmed))) {
        throw new Error("The value is too large to be kept exactly. Use a flag of texts for it.");
      }
      return Number(trimmed);
  }
  try {
    return JSON.parse(text) as Value;
  } catch (cause) {
    throw new Error(`The value is no JSON: ${(cause as Error).message}. Write it such as {"columns": 3}.`, { cause });
  }
}

/** blankFlag is on and serves its first value, so that nobody notices it until it gets a rule, a share or a rollout. */
export function blankFlag(key: string, type: string, first: string): FlagJson {
  const variants = type === "boolean" ? [{ key: "on", value: true }, { key: "off", value: false }] : [{ key: "standard", value: parseValue(type, first) }];
  const off = type === "boolean" ? "off" : "standard";
  return { key, type, enabled: true, variants, off, default: { variant: off } };
}
