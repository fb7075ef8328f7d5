// Determines whether the metric `requests` would have data for a flag.
import type { ClientJson } from "./api/hoist/v1/delivery_pb";
import type { FlagUserJson } from "./api/hoist/v1/usage_pb";

export interface RequestCounting {
  /** A connected application evaluates the flag and counts requests. */
  isCounted: boolean;
  /** Which applications count, and what the others lack. */
  description: string;
}

const maxNames = 3;

const listNames = (names: string[]) =>
  names.slice(0, maxNames).join(", ") + (names.length > maxNames ? ` and ${names.length - maxNames} more` : "");

/** requestCounting compares the applications that evaluated a flag in the last day with the connected clients. */
export function requestCounting(applications: FlagUserJson[], clients: ClientJson[]): RequestCounting {
  const names = [...new Set(applications.map((a) => a.application ?? ""))];
  const clientsOf = (name: string) => clients.filter((c) => (c.application || c.tokenName) === name);
  const counting = names.filter((name) => clientsOf(name).some((c) => c.countsRequests));
  const lacking = names.filter((name) => !counting.includes(name));
  const sentences = [
    counting.length > 0 && `Counted by ${listNames(counting)}.`,
    lacking.length > 0 && `Not counted by ${listNames(lacking)}, which must count requests with a server SDK.`,
    names.length === 0 && "No application has evaluated this flag in the last day.",
    names.length === 0 && !clients.some((c) => c.countsRequests) && "The application must also count its requests with a server SDK.",
  ];
  return { isCounted: counting.length > 0, description: sentences.filter(Boolean).join(" ") };
}
