import { OpenFeature, type Client, type EvaluationContext, type JsonValue, type ResolutionDetails } from "@openfeature/web-sdk";
import { indexFlags, resolveFlag, type Flags } from "./flags.js";
import type { Options } from "./options.js";
import { inPage } from "./page.js";
import { HoistProvider } from "./provider.js";
import { Resolver } from "./resolver.js";

const SERVER_DOMAIN = "hoist.server-rendering";

/** Serves all requests that a server renders. Evaluations are synchronous, so each client selects its flags just before it evaluates. */
class RequestProvider extends Resolver {
  requestFlags?: Flags = undefined;

  protected resolve<T extends JsonValue>(key: string, fallback: T, type: string): ResolutionDetails<T> {
    return resolveFlag(this.requestFlags, key, fallback, type);
  }
}

/**
 * Returns an OpenFeature client for code that runs both on a server and in a page. In a page, it registers a HoistProvider as the default
 * provider. On a server, where all requests share OpenFeature's providers, the client serves only its own `options.bootstrap`.
 */
export function createClient(options: Options, context: EvaluationContext): Client {
  const provider = new HoistProvider(options); // also on a server, so that a secret token fails before it is sent to a browser
  if (inPage()) return OpenFeature.setProvider(provider, context).getClient();
  // No instanceof: a server may hold several copies of this module.
  if (!("requestFlags" in OpenFeature.getProvider(SERVER_DOMAIN))) OpenFeature.setProvider(SERVER_DOMAIN, new RequestProvider());
  const requestFlags = indexFlags(options.bootstrap);
  const before = () => void Object.assign(OpenFeature.getProvider(SERVER_DOMAIN), { requestFlags });
  return OpenFeature.getClient(SERVER_DOMAIN).addHooks({ before });
}
