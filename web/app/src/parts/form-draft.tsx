// Keeps the input of a form in memory while the user visits other screens.
import { useLayoutEffect, useState } from "preact/hooks";
import { query } from "../shared/address";
import { isWritePending } from "../server/pending-writes";
import { self } from "../server/store";
import { DiscardButton } from "./discard";

const drafts = new Map<string, object>();

export interface FormDraft<T> {
  values: T;
  update: (change: Partial<T>) => void;
  /** field returns one value and its setter, like useState. */
  field: <Name extends keyof T>(name: Name) => [T[Name], (value: T[Name]) => void];
  /** Whether the values come from an earlier visit. */
  restored: boolean;
  /** discard resets the form and deletes its draft. Call it after a successful submit too. */
  discard: () => void;
}

/**
 * useFormDraft holds the values of a form, and stores edited values when the form unmounts. They are restored only for the same subject
 * (form, environment and object), tenant and user. Unless the form is remounted, values that are being edited carry over to a new subject.
 */
export function useFormDraft<T extends object>(subject: string[], initial: () => T): FormDraft<T> {
  // The user is read once, because signing out clears it before the form unmounts.
  const [form] = useState((): { user: unknown; blank: T; key: string; edited?: T; restoredKey?: string } => ({
    user: self.peek()?.actor,
    blank: initial(),
    key: "",
  }));
  const [, setRenders] = useState(0);
  form.key = JSON.stringify([form.user, query.peek().get("tenant"), subject]);
  if (!form.edited) {
    form.restoredKey = drafts.has(form.key) ? form.key : undefined;
  }
  useLayoutEffect(
    () => () => {
      if (form.edited && form.user) {
        drafts.delete(form.restoredKey ?? form.key);
        drafts.set(form.key, form.edited);
      }
    },
    [],
  );
  const current = () => form.edited ?? (drafts.get(form.key) as T | undefined) ?? form.blank;
  const update = (change: Partial<T>) => {
    form.edited = { ...current(), ...change };
    setRenders((n) => n + 1);
  };
  const discard = () => {
    drafts.delete(form.key);
    drafts.delete(form.restoredKey ?? form.key);
    form.edited = undefined;
    setRenders((n) => n + 1);
  };
  const values = current();
  return {
    values,
    update,
    field: (name) => [values[name], (value) => update({ ...current(), [name]: value })],
    restored: form.restoredKey !== undefined,
    discard,
  };
}

/** RestoredNotice reports that a form shows earlier input, and offers to discard it. */
export function RestoredNotice({ of }: { of: { restored: boolean; discard: () => void } }) {
  return of.restored ? (
    <p class="note">
      <span>
        Your unsaved input was restored.{" "}
        <DiscardButton class="link" pending={isWritePending()} discard={of.discard}>
          Discard input
        </DiscardButton>
      </span>
    </p>
  ) : null;
}
