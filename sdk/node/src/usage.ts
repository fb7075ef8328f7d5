import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { UsageBatchSchema, type ReportUseRequestSchema, type UsageBatch } from "./api/hoist/v1/sync_pb.js";
import { Counter } from "./counter.js";
import type { Events } from "./events.js";
import { connectionRefused, ServerError, type Server } from "./server.js";
import type { StatusReporter } from "./status.js";

/** Servers record the use of a flag once a day. Repeating its key every hour compensates for reports that a server lost. */
const REPEAT_KEY_MS = 3_600_000;
/** Keeps a request with a full batch below the size limit of 1 MiB. */
const KEYS_PER_REQUEST = 1000;

type Request = MessageInitShape<typeof ReportUseRequestSchema>;

/**
 * Reports evaluations, which servers cannot observe. A batch is sent unchanged until a server accepts it, so that a retry counts once.
 * Later evaluations stay in the counter meanwhile.
 */
export class Usage {
  counter: Counter;
  /** The batches of one counter. Only the first has been sent. */
  #batches: UsageBatch[] = [];
  #createdAt = 0;
  #sequence = 0n;
  /** The flags that were evaluated, and whose keys were not reported within the last hour. */
  readonly #dueKeys = new Set<string>();
  readonly #reportedAt = new Map<string, number>();
  #sending: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly status: StatusReporter,
    private readonly report: (server: Server, request: Request) => Promise<unknown>,
    private readonly events: Events,
    private readonly sampleContexts: boolean,
  ) {
    this.counter = new Counter(sampleContexts);
  }

  /** Reports what is pending, and returns whether the server took it all. With `always`, the status is sent even without usage. */
  send(server: Server, always: boolean): Promise<boolean> {
    const sent = this.#sending
      .then(() => this.#send(server, always))
      .catch((error: unknown) => {
        // Outages and invalid tokens also break the stream, and are reported there.
        const own = error instanceof ServerError && error.permanent && error.code !== "unauthenticated";
        if (own) this.events.warn("usage", `cannot report flag usage: ${error.message}`);
        return false;
      });
    this.#sending = sent;
    return sent;
  }

  async #send(server: Server, always: boolean): Promise<boolean> {
    if (this.status.accepts) {
      await this.#sendBatches(server);
      this.#batches = this.#take();
      if (always && this.#batches.length === 0) await this.#request(server);
      await this.#sendBatches(server);
    } else {
      this.#take(); // before the first progress mark, only the keys are sent
    }
    while (this.#dueKeys.size > 0) await this.#request(server);
    return true;
  }

  /** Replaces the counter, and returns its content. */
  #take(): UsageBatch[] {
    const { session, application } = this.status.client;
    const parts = this.counter.parts(application);
    const now = performance.now();
    this.counter = new Counter(this.sampleContexts);
    if (this.#batches.length === 0) this.#createdAt = now;
    for (const [key, at] of this.#reportedAt) if (now - at >= REPEAT_KEY_MS) this.#reportedAt.delete(key);
    for (const { flag } of parts.flatMap((part) => part.counts)) if (!this.#reportedAt.has(flag)) this.#dueKeys.add(flag);
    return parts.map((part) => create(UsageBatchSchema, { id: { session, sequence: ++this.#sequence }, applications: [part] }));
  }

  async #sendBatches(server: Server): Promise<void> {
    for (let batch; (batch = this.#batches[0]); this.#batches.shift()) {
      batch.ageMs = BigInt(Math.round(performance.now() - this.#createdAt));
      if (!this.status.accepts?.acceptsContexts) for (const part of batch.applications) part.sampledContexts = [];
      try {
        await this.#request(server, batch);
      } catch (error) {
        if (error instanceof ServerError && error.code === "invalid_argument") this.#batches.shift();
        else batch.retry ||= !connectionRefused(error);
        throw error;
      }
    }
  }

  /** Sends one request, with as many of the due keys as fit. */
  async #request(server: Server, usage?: UsageBatch): Promise<void> {
    const flags = [...this.#dueKeys].slice(0, KEYS_PER_REQUEST);
    const status = this.status.accepts ? this.status.status() : undefined;
    await this.report(server, { flags, ...(status && { status }), ...(usage && { usage }) });
    for (const key of flags) {
      this.#dueKeys.delete(key);
      this.#reportedAt.set(key, performance.now());
    }
  }
}
