// Summarizes the delivery of a kill. It claims no more than the clients have confirmed.
import type { ClientCountsJson, ClientJson, WaitForDeliveryResponseJson } from "../api/hoist/v1/delivery_pb";
import { counted } from "../shared/format";

export interface DeliverySummary {
  state: "confirmed" | "waiting";
  headline: string;
  /** The number of clients that report revisions. */
  reporting: number;
  /** The first of the clients that are rejected, lag or are silent. */
  behind: ClientJson[];
}

export const totalClients = ({ current = 0, rejected = 0, lagging = 0, silent = 0, unconfirmed = 0 }: ClientCountsJson = {}): number =>
  current + rejected + lagging + silent + unconfirmed;

/** isPlaceholder reports whether an entry stands for the clients that a restarted server may have had. */
const isPlaceholder = (c: ClientJson): boolean => c.state === "silent" && !c.protocol && !c.instance;

/** summarizeDelivery counts silent clients as missing, although the server does not wait for them: they may still serve old flags. */
export function summarizeDelivery({ confirmed, counts, clients = [], partial = [] }: WaitForDeliveryResponseJson): DeliverySummary {
  const { current = 0, unconfirmed = 0 } = counts ?? {};
  const placeholders = clients.filter(isPlaceholder);
  const behind = clients.filter((c) => c.state !== "unconfirmed" && !isPlaceholder(c));
  const reporting = totalClients(counts) - unconfirmed - placeholders.length;
  if (confirmed && current >= reporting) {
    return {
      state: "confirmed",
      headline: `All servers ${current > 0 ? `and ${counted(current, "client")} ` : ""}have the kill.`,
      reporting,
      behind,
    };
  }
  const progress = `${current.toLocaleString("en")} of ${counted(reporting, "client")}${partial.length > 0 ? " that are known" : ""}`;
  const headline = reporting === 0 ? "Delivery is not confirmed." : `Delivery is not confirmed yet: it has reached ${progress}.`;
  return { state: "waiting", headline, reporting, behind };
}
