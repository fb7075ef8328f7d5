// Changes the owner of several flags.
import { api } from "../server/api";
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import { counted } from "../shared/format";
import { errorText } from "../parts/dialog";
import { write } from "../server/write";

interface Transfer {
  env: string;
  keys: string[];
  owner: string;
  comment: string;
}

/**
 * setOwner writes each flag that has another owner, so it is not atomic. Once a write has opened a change request, the remaining writes
 * join that request. requests maps environments to those requests, so that a call after a failure does not open a second one.
 */
export async function setOwner({ env, keys, owner, comment }: Transfer, requests: Map<string, string>): Promise<ReceiptJson> {
  const title = `Transfer ${keys.length === 1 ? keys[0] : counted(keys.length, "flag")} to ${owner}`;
  for (const [index, key] of keys.entries()) {
    try {
      const { flag, revision } = (await api.read("FlagService/Get", { environment: env, key })).state ?? {};
      if (flag?.owner !== owner) {
        const replaces = requests.get(env);
        const { receipt } = await write(
          "FlagService/Put",
          { environment: env, flag: { ...flag, owner }, keepAnonymousTarget: true, write: { comment, expectedRevision: revision } },
          replaces ? { replaces, title } : title,
        );
        if (receipt?.changeId) {
          requests.set(env, receipt.changeId);
        }
      }
    } catch (e) {
      throw new Error(`Stopped at ${key}, after ${index} of ${counted(keys.length, "flag")}: ${errorText(e)}`, { cause: e });
    }
  }
  return { changeId: requests.get(env) };
}
