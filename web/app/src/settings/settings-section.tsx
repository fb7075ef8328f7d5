// What the sections of Settings share: loading, headings, tables and their empty and failed states.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { Loaded } from "../server/loaded";
import { toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { missingRole, type Verb } from "../shared/permissions";
import { usePolled } from "../server/polled";
import { environments, flags } from "../server/store";

const writes = signal(0);

/** settingsChanged reloads the visible lists after a write, and shows the message as a toast. */
export function settingsChanged(message?: string): void {
  writes.value++;
  if (message) {
    toast.value = { text: message };
  }
}

export interface Polled<T> extends Loaded<T> {
  /** The role that the caller lacks for the read. */
  role?: string;
}

/**
 * useSettings loads settings, which change rarely, every five seconds and after each write. It sends no request that the caller may not
 * make.
 */
export function useSettings<T>(load: () => Promise<T>, about: string, verb?: Verb): Polled<T> {
  const role = verb && missingRole(verb);
  const { known, error } = usePolled(async () => (role ? undefined : load()), `${about} ${role}`, {
    intervalMs: 5000,
    version: writes.value,
  });
  return { data: known, error, role, reload: () => settingsChanged() };
}

export const environmentKeys = (): string[] => environments.value.map((e) => e.key ?? "");

/** flagOwners returns the owners of the flags in all environments, sorted. */
export const flagOwners = (): string[] =>
  [...new Set([...flags.value.values()].flatMap((all) => [...all.values()].map((state) => state.flag?.owner ?? "")))]
    .filter(Boolean)
    .sort();

interface SectionProps {
  title: string;
  about?: ComponentChildren;
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export function Section({ title, about, actions, children }: SectionProps) {
  return (
    <section class="stack settings-section">
      <header>
        <div>
          <h2>{title}</h2>
          {about && <p class="muted">{about}</p>}
        </div>
        {actions && <div class="btns">{actions}</div>}
      </header>
      {children}
    </section>
  );
}

/** SettingsState explains why data is missing or outdated. It renders nothing while the data is current. */
export function SettingsState({ of, noun }: { of: Polled<unknown>; noun: string }) {
  return of.role ? (
    <p class="note">{`Listing ${noun} requires the ${of.role} role in all environments.`}</p>
  ) : (
    <LoadState of={of} what={`the ${noun}`} />
  );
}

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
}

interface TableProps<T> {
  label: string;
  /** Undefined while the rows are unknown. */
  rows: T[] | undefined;
  rowKey: (row: T) => string | undefined;
  /** The first column holds the row headings. */
  columns: Column<T>[];
  actions?: (row: T) => ComponentChildren;
  empty: string;
}

/** SettingsTable shows each row as a card on a phone. */
export function SettingsTable<T>({ label, rows, rowKey, columns, actions, empty }: TableProps<T>) {
  if (!rows?.length) {
    return rows ? <p class="empty muted">{empty}</p> : null;
  }
  return (
    <table class="table settings-table" aria-label={label}>
      <thead>
        <tr>
          {columns.map(({ title }) => (
            <th scope="col" key={title}>
              {title}
            </th>
          ))}
          {actions && (
            <th scope="col">
              <span class="hide">Actions</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={rowKey(row)}>
            {columns.map(({ title, cell }, i) =>
              i === 0 ? (
                <th scope="row" key={title}>
                  {cell(row)}
                </th>
              ) : (
                <td key={title} data-label={title}>
                  <div>{cell(row)}</div>
                </td>
              ),
            )}
            {actions && <td class="row-actions">{actions(row)}</td>}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Detail is a second line in a table cell. */
export const Detail = ({ children }: { children: ComponentChildren }) => (children ? <span class="cell-detail">{children}</span> : null);
