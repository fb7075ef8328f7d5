/** The provider for `@openfeature/server-sdk`, which must be installed separately. */
import { ErrorCode, OpenFeatureEventEmitter, ProviderEvents } from "@openfeature/server-sdk";
import type {
  EvaluationContext,
  FlagMetadata,
  JsonValue,
  Provider,
  ResolutionDetails,
  TrackingEventDetails,
} from "@openfeature/server-sdk";
import { Client } from "./client.js";
import type { ClientEvent, EventKind } from "./events.js";
import { passive } from "./lifetime.js";
import type { Middleware } from "./middleware.js";
import { checkOptions, type Details, type OfflineOptions, type Options } from "./options.js";

const STATES = [
  ["READY", ProviderEvents.Ready],
  ["STALE", ProviderEvents.Stale],
  ["ERROR", ProviderEvents.Error],
] as const;

/** Evaluates the flags of one environment in your process. OpenFeature starts and stops it, and may start it again. */
export class HoistProvider implements Provider {
  readonly metadata = { name: "hoist" };
  readonly runsOn = "server";
  readonly events = new OpenFeatureEventEmitter();
  readonly #from: Options | OfflineOptions | Client;
  #client: Client | undefined;
  #subscriptions: (() => void)[] = [];
  #countsHttpRequests = false;
  #usesMiddleware = false;
  /** The middleware of the running client. */
  #middleware: Middleware | undefined;

  /** Accepts options, or an existing client that the caller closes, such as `Flags` from hoisttest. */
  constructor(from: Options | OfflineOptions | Client) {
    if (!isClient(from)) checkOptions(from);
    this.#from = from;
  }

  /** Waits for flags. If none arrive within `startTimeoutMs`, it rejects and keeps retrying; READY follows. */
  async initialize(): Promise<void> {
    if (this.#client) return this.#client.ready();
    const client = (this.#client = isClient(this.#from) ? this.#from : new Client(this.#from));
    if (this.#countsHttpRequests) client.countHttpRequests();
    if (this.#usesMiddleware) this.#middleware = client.middleware();
    this.#subscriptions.push(
      client.on(
        "CHANGED",
        passive(({ flags }) => this.events.emit(ProviderEvents.ConfigurationChanged, { flagsChanged: [...flags] })),
      ),
    );
    let announced: EventKind = "ERROR";
    try {
      await client.ready();
      announced = "READY";
    } finally {
      // OpenFeature emits the result of initialization itself, READY even for a stale cache file. The real state must be emitted
      // afterwards.
      setImmediate(() => this.#client === client && this.#forwardStates(client, announced));
    }
  }

  /** `Client.waitCurrent`, for a process that may have been frozen. */
  async waitCurrent(timeoutMs?: number): Promise<void> {
    if (!this.#client) throw new Error("hoist: flags are not current: the provider has not started");
    await this.#client.waitCurrent(timeoutMs);
  }

  /** `Client.countHttpRequests`. It may be called before the provider has started. */
  countHttpRequests(): void {
    this.#countsHttpRequests = true;
    this.#client?.countHttpRequests();
  }

  /** `Client.middleware`. It counts requests whenever the provider is running. */
  middleware(): Middleware {
    this.#usesMiddleware = true;
    this.#middleware = this.#client?.middleware();
    return (request, response, next) => (this.#middleware ? this.#middleware(request, response, next) : next());
  }

  /** `Client.countRequest`. */
  countRequest<T>(job: () => T): T {
    return this.#client ? this.#client.countRequest(job) : job();
  }

  /** `Client.failRequest`. */
  failRequest(): void {
    this.#client?.failRequest();
  }

  /** Closes the provider's own client. A client that it was given only sends its pending reports, and keeps running. */
  async onClose(): Promise<void> {
    const client = this.#client;
    this.#client = this.#middleware = undefined;
    for (const unsubscribe of this.#subscriptions.splice(0)) unsubscribe();
    await (client === this.#from ? client.flush() : client?.close());
  }

  resolveBooleanEvaluation(key: string, otherwise: boolean, context: EvaluationContext): Promise<ResolutionDetails<boolean>> {
    return resolution(otherwise, this.#client?.booleanDetails(key, otherwise, context));
  }

  resolveStringEvaluation(key: string, otherwise: string, context: EvaluationContext): Promise<ResolutionDetails<string>> {
    return resolution(otherwise, this.#client?.stringDetails(key, otherwise, context));
  }

  resolveNumberEvaluation(key: string, otherwise: number, context: EvaluationContext): Promise<ResolutionDetails<number>> {
    return resolution(otherwise, this.#client?.numberDetails(key, otherwise, context));
  }

  resolveObjectEvaluation<T extends JsonValue>(key: string, otherwise: T, context: EvaluationContext): Promise<ResolutionDetails<T>> {
    return resolution(otherwise, this.#client?.objectDetails(key, otherwise, context));
  }

  /** Reports an outcome for experiments. Only the value of the details is sent. */
  track(event: string, context: EvaluationContext, details?: TrackingEventDetails): void {
    this.#client?.track(event, context, details?.value);
  }

  #forwardStates(client: Client, announced: EventKind | undefined): void {
    for (const [kind, event] of STATES) {
      const forward = ({ error }: ClientEvent) => {
        if (kind !== announced) this.events.emit(event, { message: error?.message });
        announced = undefined;
      };
      this.#subscriptions.push(client.on(kind, passive(forward)));
    }
  }
}

/** Avoids instanceof: after a hot reload, or in another bundle, the client may come from another copy of this package. */
function isClient(from: Options | OfflineOptions | Client): from is Client {
  return typeof (from as Partial<Client> | undefined)?.booleanDetails === "function";
}

function resolution<T>(otherwise: T, details: Details<T> | undefined): Promise<ResolutionDetails<T>> {
  if (!details) {
    const errorMessage = "the provider has not started";
    return Promise.resolve({ value: otherwise, reason: "ERROR", errorCode: ErrorCode.PROVIDER_NOT_READY, errorMessage });
  }
  const { value, variant, reason, ruleId, label, errorCode, errorMessage } = details;
  if (errorCode) return Promise.resolve({ value, reason, errorCode: ErrorCode[errorCode], errorMessage });
  const flagMetadata: FlagMetadata = { ...details.metadata, "hoist.revision": details.revision };
  if (ruleId) flagMetadata["hoist.rule"] = ruleId;
  if (label) flagMetadata["hoist.label"] = label;
  return Promise.resolve({ value, variant, reason, flagMetadata });
}
