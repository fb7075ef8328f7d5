// Parsing and validation of typed values, keys and numbers.
import type { VariantJson } from "../api/hoist/v1/flag_pb";

type Value = NonNullable<VariantJson["value"]>;

/** parseValue parses a value of a flag's type. It throws an error with a hint for invalid input. */
export function parseValue(type: string | undefined, text: string, example = '{"columns": 3}'): Value {
  const trimmed = text.trim();
  switch (type) {
    case "string":
      return text;
    case "boolean":
      if (trimmed !== "true" && trimmed !== "false") {
        throw new Error("Invalid boolean: enter true or false.");
      }
      return trimmed === "true";
    case "number":
      if (!/^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(trimmed) || !Number.isFinite(Number(trimmed))) {
        throw new Error("Invalid number: enter one such as 20 or 1.5, without a unit.");
      }
      if (/^-?\d+$/.test(trimmed) && !Number.isSafeInteger(Number(trimmed))) {
        throw new Error("The number is too large to be stored exactly. Use a string flag instead.");
      }
      return Number(trimmed);
  }
  let value: Value;
  try {
    value = JSON.parse(text) as Value;
  } catch (cause) {
    throw new Error(`Invalid JSON: ${(cause as Error).message}. Enter a value such as ${example}.`, { cause });
  }
  checkLossless(text);
  return value;
}

/** isExact reports whether a number literal survives as a JavaScript number: it is finite, and an integer is not rounded. */
export const isExact = (literal: string): boolean =>
  /^[-+]?\d+$/.test(literal) ? Number.isSafeInteger(Number(literal)) : Number.isFinite(Number(literal));

/** checkLossless throws if JSON.parse alters valid JSON: it rounds large integers and drops duplicate keys. */
function checkLossless(json: string): void {
  const objects: Set<string>[] = [];
  for (const [token, string, colon] of json.matchAll(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]|-?\d[\d.eE+-]*/g)) {
    if (token === "{") {
      objects.push(new Set());
    } else if (token === "}") {
      objects.pop();
    } else if (string && colon) {
      const key = JSON.parse(string) as string;
      if (objects.at(-1)?.has(key)) {
        throw new Error(`Duplicate key ${string} in the value. Remove one of the two.`);
      }
      objects.at(-1)?.add(key);
    } else if (!string && !isExact(token)) {
      throw new Error(`The number ${token} is too large to be stored exactly. Write it as a string: "${token}".`);
    }
  }
}

/** checkKey throws unless the server accepts the text as a key. */
export function checkKey(key: string): void {
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/.test(key)) {
    throw new Error(`Invalid key “${key}”: use 1 to 128 letters, digits, dots, underscores or hyphens, starting with a letter or digit.`);
  }
}

/**
 * numberError returns why the text of a field cannot be read as a number, or "" if it can. A decimal comma is accepted unless it is
 * ambiguous.
 */
export function numberError(field: string, text: string): string {
  const typed = text.trim();
  if (/^[-+]?\d+,\d{3}$/.test(typed)) {
    return `${field}: “${typed}” can mean two numbers. Leave the comma out, or write a point before the decimals.`;
  }
  return /^[-+]?(\d+\.?|\d*[.,]\d+)(e[-+]?\d+)?$/i.test(typed) && isExact(typed.replace(",", "."))
    ? ""
    : `${field}: invalid number “${typed}”. Write it like 1500 or 0.5, without a unit.`;
}

/** parseNumber returns NaN for a text that numberError rejects. */
export const parseNumber = (text: string): number => (numberError("", text) ? Number.NaN : Number(text.replace(",", ".")));

/** numberIn returns the number in a field, or throws its numberError. */
export function numberIn(field: string, text: string): number {
  const error = numberError(field, text);
  if (error) {
    throw new Error(error);
  }
  return parseNumber(text);
}

/** parsePercent is parseNumber for weights, which have at most three decimals. It does not round. */
export function parsePercent(text: string): number {
  const value = parseNumber(text);
  return Number(value.toFixed(3)) === value ? value : Number.NaN;
}
