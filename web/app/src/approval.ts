// Writes for which the server decides whether they need approval: rollouts, experiments, and edits of items that other teams use.
import { ApiError } from "./api";
import type { ReceiptJson, WriteOptionsJson } from "./api/hoist/v1/common_pb";
import type { EnvironmentPolicyJson } from "./api/hoist/v1/environment_pb";
import { navigate, screen } from "./address";
import { errorText, toast } from "./parts/dialog";
import { environments } from "./store";

/** rolloutsNeedApproval treats a value of a later release like "approval". A server of an older release reports none. */
export const rolloutsNeedApproval = (policy: EnvironmentPolicyJson | undefined): boolean => Boolean(policy?.rollouts) && policy?.rollouts !== "direct";

export const needsApproval = (env: string): boolean => rolloutsNeedApproval(environments.value.find((e) => e.key === env)?.policy);

/**
 * sendOrPropose sends a command and returns the response. The server decides which commands need approval. If this one does,
 * sendOrPropose opens a change request for it, navigates there, and returns undefined.
 */
export async function sendOrPropose<Response extends { receipt?: ReceiptJson }>(env: string, title: string, send: (options: WriteOptionsJson) => Promise<Response>): Promise<Response | undefined> {
  try {
    return await send({});
  } catch (e) {
    if (!(requiresChangeRequest(e) && needsApproval(env))) {
      throw e;
    }
  }
  const { receipt } = await send({ changeTitle: [...title].slice(0, 120).join("") });
  toast.value = { text: "Change request opened. Nothing changes until it is approved and applied." };
  navigate(screen({ review: receipt?.changeId }));
  return undefined;
}

/** requiresChangeRequest reports whether a write was rejected because it needs approval. Team approval can cause that in any environment. */
export const requiresChangeRequest = (e: unknown): boolean => e instanceof ApiError && e.code === "ENV_PROTECTED";

/** proposalHint returns the reason for such a rejection, and replaces the server's advice for the CLI and REST. */
export const proposalHint = (e: unknown): string => `${errorText(e).replace(/[:;] send the same write.*/s, ".")} Choose Propose to open a change request.`;

export const isProtected = (env: string): boolean => Boolean(environments.value.find((e) => e.key === env)?.policy?.protected);

/** writeOrPropose sends an edit, as a change request if the environment is protected or the server requires one. The receipt shows which. */
export async function writeOrPropose<Response>(env: string, title: string, send: (options: WriteOptionsJson) => Promise<Response>): Promise<Response> {
  if (!isProtected(env)) {
    try {
      return await send({});
    } catch (e) {
      if (!requiresChangeRequest(e)) {
        throw e;
      }
    }
  }
  return send({ changeTitle: [...title].slice(0, 120).join("") });
}
