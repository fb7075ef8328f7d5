// The only path for writes. It applies a write, or opens a change request for it if it needs approval.
import { signal } from "@preact/signals";
import { ApiError, sendWrite } from "./api";
import type { ReceiptJson, WriteOptionsJson } from "../api/hoist/v1/common_pb";
import type { EnvironmentPolicyJson } from "../api/hoist/v1/environment_pb";
import { navigate, screen } from "../shared/address";
import { formatInstant } from "../shared/local-time";
import { toast } from "../parts/dialog";
import { trackWrite } from "./pending-writes";
import type { Procedures, WriteProcedure } from "./procedures";
import { environments } from "./store";

const policyOf = (env: string) => environments.value.find((e) => e.key === env)?.policy;

export const isProtected = (env: string): boolean => Boolean(policyOf(env)?.protected);

/** rolloutsNeedApproval treats a value of a later release like "approval". */
export const rolloutsNeedApproval = (policy: EnvironmentPolicyJson | undefined): boolean =>
  Boolean(policy?.rollouts) && policy?.rollouts !== "direct";

export const launchesNeedApproval = (env: string): boolean => rolloutsNeedApproval(policyOf(env));

export const templatesNeedApproval = (env: string): boolean => isProtected(env) || policyOf(env)?.rollouts === "templates";

/** The writes that a change request can contain. */
type Proposable = Extract<
  WriteProcedure,
  | Exclude<
      `${"Flag" | "Segment" | "Schedule" | "Template" | "Route" | "Manifest" | "History"}Service/${string}` & WriteProcedure,
      `FlagService/Kill${string}`
    >
  | "RolloutService/Start"
  | "RolloutService/Move"
  | "ExperimentService/Move"
>;

/** Proposal describes the change request that a write opens or replaces. A string is its title. */
export type Proposal =
  | string
  | { title: string; /** Opens a request even if the write needs no approval. */ always?: boolean }
  | {
      replaces: string;
      /** Renames the request. */ title?: string;
      /** Drops the other writes of the request, and its conflicts. */ whole?: boolean;
    };

/** Written is added to every response. A dry run opens no request, so its receipt does not show whether the write needs one. */
export interface Written {
  receipt?: ReceiptJson;
  proposed: boolean;
  /** The write opens a request that its last approval applies, unless the author declines that. */
  offersAutoApply?: boolean;
}

/** Whether the last approval applies the next request. Only AutoApplyChoice changes it. */
export const appliesOnApproval = signal(true);

/** The receipts of the requests that their last approval applies. */
const automaticRequests = new WeakSet<ReceiptJson>();

/** canApplyOnApproval is false where no approval is required, because the server would apply the request at once. */
export const canApplyOnApproval = (env: string): boolean => Boolean(policyOf(env)?.requiredApprovals);

/**
 * editsEnvironment reports whether protection covers a write. Such a write is never tried directly in a protected environment, because the
 * server would accept it as an emergency change if it has a reason and only reduces exposure.
 */
function editsEnvironment(procedure: WriteProcedure, { move, enable }: { move?: string; enable?: boolean }): boolean {
  return (
    Boolean(enable) ||
    (procedure === "ExperimentService/Move" ? move === "ship" || move === "keep" : !procedure.startsWith("RolloutService/"))
  );
}

const maxTitleLength = 120;

/** shortenTitle ends a title that is too long after a word, with an ellipsis. */
function shortenTitle(title: string): string {
  const characters = [...title];
  return characters.length <= maxTitleLength
    ? title
    : `${characters
        .slice(0, maxTitleLength - 1)
        .join("")
        .replace(/[;,:]? \S{0,30}$/, "")}…`;
}

/** write applies a write or proposes it. The compiler requires a proposal for every write that can need approval. */
export async function write<P extends WriteProcedure>(
  procedure: P,
  request: Procedures[P]["request"],
  ...[proposal]: P extends Proposable ? [Proposal] : []
): Promise<Procedures[P]["response"] & Written> {
  const fields = request as {
    environment?: string;
    schedule?: { environment?: string };
    schedules?: { environment?: string }[];
    move?: string;
    enable?: boolean;
    write?: WriteOptionsJson;
  };
  const send = async (options?: WriteOptionsJson) => {
    const run = () => sendWrite(procedure, { ...request, write: { ...fields.write, ...options } });
    return { ...(await (fields.write?.dryRun ? run() : trackWrite(procedure, run))), proposed: Boolean(options) };
  };
  const wanted: Exclude<Proposal, string> | undefined = typeof proposal === "string" ? { title: proposal } : proposal;
  if (!wanted) {
    return send();
  }
  const changeTitle = wanted.title && shortenTitle(wanted.title);
  if ("replaces" in wanted) {
    // Several writes have no single revision. The server rejects an addition if any of their objects has changed since the request was
    // made.
    return send({ changeId: wanted.replaces, changeTitle, ...(wanted.whole ? { replaceChange: true } : { expectedRevision: undefined }) });
  }
  const env = fields.environment ?? (fields.schedule ?? fields.schedules?.[0])?.environment ?? "";
  if (!wanted.always && !(isProtected(env) && editsEnvironment(procedure, fields))) {
    try {
      // The server stores a write with a start time as a request, which needs a title too.
      return { ...(await send(fields.write?.startAt ? { scheduledTitle: changeTitle } : {})), proposed: false };
    } catch (e) {
      // Only the server knows whether a launch follows an approved plan, or whether an edit affects another team.
      if (!(e instanceof ApiError && e.code === "ENV_PROTECTED")) {
        throw e;
      }
    }
  }
  const offersAutoApply = canApplyOnApproval(env) && !fields.write?.startAt;
  const autoApply = offersAutoApply && appliesOnApproval.value;
  const written = await send({ changeTitle, autoApply: autoApply || undefined });
  const { receipt } = written as Written;
  if (receipt && autoApply) {
    automaticRequests.add(receipt);
  }
  return { ...written, offersAutoApply };
}

/**
 * writeAt is write with a start time. It needs approval exactly if the same write would need it now. Without a time it is write, except
 * that it removes the time of a request that it replaces.
 */
export function writeAt<P extends Proposable>(
  startAt: string | undefined,
  procedure: P,
  request: Procedures[P]["request"],
  proposal: Proposal,
): Promise<Procedures[P]["response"] & Written> {
  const wanted = typeof proposal === "string" ? { title: proposal } : proposal;
  const options = { ...request.write, startAt: startAt ?? ("replaces" in wanted ? "none" : undefined) };
  return write(procedure, { ...request, write: options }, ...([proposal] as P extends Proposable ? [Proposal] : []));
}

/** dryRunAt is dryRun for writeAt. */
export const dryRunAt = <P extends Proposable>(startAt: string | undefined, procedure: P, request: Procedures[P]["request"]) =>
  writeAt(startAt, procedure, { ...request, write: { dryRun: true } }, "Dry run");

/** reportWriteAt is reportWrite for writeAt. */
export function reportWriteAt(startAt: string | undefined, { receipt, proposed }: Written, done: string): void {
  if (!startAt) {
    reportWrite(receipt, done);
    return;
  }
  const time = formatInstant(startAt);
  toast.value = {
    text: proposed ? `Change request opened. With its approvals, it takes effect on ${time}.` : `Scheduled for ${time}.`,
  };
}

/** dryRun checks a write as write would send it, without applying or proposing it. The receipt has the write's effect. */
export function dryRun<P extends WriteProcedure>(
  procedure: P,
  request: Procedures[P]["request"],
): Promise<Procedures[P]["response"] & Written> {
  const direct = procedure.startsWith("PromotionService/") || procedure === "FlagService/Kill";
  const proposal = (direct ? [] : ["Dry run"]) as P extends Proposable ? [Proposal] : [];
  return write(procedure, { ...request, write: { dryRun: true } }, ...proposal);
}

/** reportWrite shows done if the write was applied, and otherwise that it awaits approval. */
export function reportWrite(receipt: ReceiptJson | undefined, done: string): void {
  const condition = receipt && automaticRequests.has(receipt) ? "after approval" : "once it is approved and applied";
  toast.value = { text: receipt?.changeId ? `Change request opened. It takes effect ${condition}.` : done };
}

/** showProposal goes to the change request that a write has opened or edited, and reports whether there is one. */
export function showProposal(receipt: ReceiptJson | undefined, edited = false): boolean {
  if (receipt?.changeId) {
    navigate(screen({ review: receipt.changeId }));
    toast.value = { text: `Change request ${edited ? "updated" : "opened"}.` };
  }
  return Boolean(receipt?.changeId);
}
