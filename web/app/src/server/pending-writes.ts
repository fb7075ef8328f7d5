// The writes that this tab is still sending or retrying. A write cannot be recalled, so no control may offer to stop it.
import { signal } from "@preact/signals";

const subjects = signal<string[]>([]);

/** isWritePending reports whether a write with the subject is pending. Without a subject, it reports whether any write is. */
export const isWritePending = (subject?: string): boolean => subjects.value.some((s) => subject === undefined || s === subject);

/** trackWrite marks a write as pending until send has settled, also if the user leaves the screen. */
export async function trackWrite<T>(subject: string, send: () => Promise<T>): Promise<T> {
  subjects.value = [...subjects.value, subject];
  try {
    return await send();
  } finally {
    const index = subjects.value.indexOf(subject);
    subjects.value = subjects.value.filter((_, i) => i !== index);
  }
}
