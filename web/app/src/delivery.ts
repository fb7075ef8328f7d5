// Summarizes the delivery of a write. It claims no more than the clients have confirmed.
import type { ClientCountsJson, WaitForDeliveryResponseJson } from "./api/hoist/v1/delivery_pb";
import { counted } from "./format";

export interface DeliverySummary {
  /** "unverified": no client is lagging, but none has confirmed either. */
  state: "confirmed" | "waiting" | "unverified";
  headline: string;
  /** The number of clients that report revisions. */
  reporting: number;
}

export const totalClients = ({ current = 0, lagging = 0, silent = 0, unconfirmed = 0 }: ClientCountsJson = {}): number =>
  current + lagging + silent + unconfirmed;

/** summarizeDelivery counts silent clients as missing, although the server does not wait for them: they may still serve old flags. */
export function summarizeDelivery({ confirmed, counts, partial = [] }: WaitForDeliveryResponseJson): DeliverySummary {
  const { current = 0, unconfirmed = 0 } = counts ?? {};
  const total = totalClients(counts);
  const reporting = total - unconfirmed;
  const progress = `${current.toLocaleString("en")} of ${counted(total, "client")}`;
  if (!confirmed || current < reporting) {
    const headline =
      total === 0
        ? "Delivery is not confirmed."
        : `Delivery is not confirmed yet: it has reached ${progress}${partial.length > 0 ? " that are known" : ""}.`;
    return { state: "waiting", headline, reporting };
  }
  if (current === 0) {
    return {
      state: "unverified",
      headline: `All servers have the change, but ${total === 0 ? "no client is connected" : "no client can confirm it"}.`,
      reporting,
    };
  }
  return { state: "confirmed", headline: `Confirmed by ${progress}.`, reporting };
}
