// Saves the edited fields of a settings object without overwriting a concurrent save.
import { ApiError } from "../server/api";

/** canonical maps every representation of an empty value to undefined, because responses omit empty fields. It also sorts object keys. */
function canonical(value: unknown): unknown {
  if (typeof value !== "object" || value === null) {
    return value || undefined;
  }
  const entries = Object.entries(value).map(([key, item]) => [key, canonical(item)] as const);
  return entries.length === 0 ? undefined : entries.sort(([a], [b]) => (a < b ? -1 : 1));
}

export const sameValue = (a: unknown, b: unknown): boolean => JSON.stringify(canonical(a)) === JSON.stringify(canonical(b));

interface FieldStore<T, Version> {
  /** The value that the form was opened with. */
  opened: T;
  read: () => Promise<{ value: T; version: Version }>;
  /** Writes the current value with the edits applied. It must fail with CONFLICT unless the object still has the version that was read. */
  write: (merged: T, edited: (keyof T & string)[], version: Version) => Promise<unknown>;
  /** Names a field and its current value for a conflict message. */
  describe: (field: keyof T & string, current: T) => string;
}

/** A write is repeated if another user saved other fields between the read and the write. */
const maxAttempts = 5;

/**
 * fieldSaver returns a function that saves the fields of a form that differ from the opened value. All other fields keep their current
 * values. If another user has changed an edited field, the function throws; calling it again then replaces that user's value.
 */
export function fieldSaver<T extends object, Version>({
  opened,
  read,
  write,
  describe,
}: FieldStore<T, Version>): (form: Partial<T>) => Promise<void> {
  const seen = { ...opened };
  return async (form) => {
    const edited = (Object.keys(form) as (keyof T & string)[]).filter((field) => !sameValue(form[field], opened[field]));
    for (let attempt = 1; edited.length > 0; attempt++) {
      const { value: current, version } = await read();
      const conflicts = edited.filter((field) => !sameValue(current[field], seen[field]) && !sameValue(current[field], form[field]));
      if (conflicts.length > 0) {
        conflicts.forEach((field) => (seen[field] = current[field]));
        const changed = conflicts.map((field) => describe(field, current)).join(" and ");
        throw new Error(`Not saved: another user changed ${changed} while you were editing. Save again to replace that change.`);
      }
      try {
        await write({ ...current, ...Object.fromEntries(edited.map((field) => [field, form[field]])) }, edited, version);
        return;
      } catch (e) {
        if (attempt === maxAttempts || !(e instanceof ApiError) || e.code !== "CONFLICT") {
          throw e;
        }
      }
    }
  };
}
