// The Connect protocol with protobuf over HTTP/1.1. Servers encode each frame once for all subscribers that use this encoding.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { closeIdleConnections, trackConnection } from "./connections.js";
import { Dialer } from "./dialer.js";
import type { Options } from "./options.js";

/** The hosts for which an address without a scheme means HTTP, as `URL` normalizes them. */
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** Each stream message is prefixed by one byte of flags and a four-byte length. */
const HEAD_BYTES = 5;
const END_OF_STREAM = 2;
/** Servers keep frames below about 1 MiB. */
const MAX_MESSAGE_BYTES = 16 << 20;
/** Decoding a larger message takes milliseconds, so the application runs before the message is handled. */
const LARGE_MESSAGE_BYTES = 32 << 10;
/** An older connection is not reused, so that reports and polls leave a server that a load balancer has taken out of service. */
const MAX_CONNECTION_AGE_MS = 15_000;

/** Connect's error codes for HTTP responses without a Connect error, such as those of a proxy. */
const CODES_OF_STATUS: Record<number, string> = { 400: "internal", 401: "unauthenticated", 403: "permission_denied", 404: "unimplemented" };

type Method<I, O> = DescMethod & { input: I; output: O };

/** An error response from a server or proxy. */
export class ServerError extends Error {
  /** The delay that the header Retry-After of a 429 response specifies, or 0. */
  retryAfterMs = 0;

  constructor(
    /** The Connect error code, such as `unauthenticated`. */
    readonly code: string,
    message: string,
  ) {
    super(`${code}: ${message}`);
  }

  /** Whether the error is permanent, so that a retry would fail too. */
  get permanent(): boolean {
    return ["unimplemented", "internal", "permission_denied", "invalid_argument", "unauthenticated", "not_found"].includes(this.code);
  }
}

/** One server or edge. */
export class Server {
  /** The base URL. */
  readonly address: string;
  readonly #headers: Record<string, string> = {};
  readonly #agent: http.Agent | undefined;
  readonly #dialer = new Dialer();

  /** Creates a Server for each address in the options. The order is random, so the clients of a failed server spread over all others. */
  static all(options: Options): Server[] {
    const addresses = [options.addr]
      .flat()
      .join(",")
      .match(/[^\s,]+/g) ?? [""];
    const servers = addresses.map((address) => new Server(address, options));
    return addresses.map(() => servers.splice(Math.floor(Math.random() * servers.length), 1)[0]!);
  }

  private constructor(address: string, { token, tenant, environment, agent }: Options) {
    const text = address.includes("://") ? address : `http://${address}`;
    const url = /^https?:/i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
    if (address.includes("@")) throw new TypeError("hoist: addr takes no user or password; use the option token");
    if (!url) throw new TypeError(`hoist: addr ${JSON.stringify(address)} must be a URL such as http://127.0.0.1:7700`);
    if (text !== address && !LOOPBACK.test(url.hostname)) {
      throw new TypeError(`hoist: addr "${address}" has no scheme: write https://${address}, or ${text} to send the token unencrypted`);
    }
    this.address = url.origin + url.pathname.replace(/\/$/, "");
    this.#agent = agent;
    // Secrets and .env files often add a trailing newline.
    if (token?.trim()) this.#headers["authorization"] = `Bearer ${token.trim()}`;
    if (tenant?.trim()) this.#headers["x-tenant-id"] = tenant.trim();
    if (environment?.trim()) this.#headers["x-hoist-environment"] = environment.trim();
  }

  /** Closes the pooled connections of at least this age, so that a load balancer chooses a server again. */
  closeIdleConnections(ageMs = 0): void {
    closeIdleConnections(this.#agent ?? this.#protocol.globalAgent, this.address, ageMs);
  }

  get #protocol(): typeof http | typeof https {
    return this.address.startsWith("https:") ? https : http;
  }

  /** Calls a unary method. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    signal: AbortSignal,
  ): Promise<MessageShape<O>> {
    const response = await this.#post(method, "application/proto", toBinary<I>(method.input, create<I>(method.input, request)), signal);
    return fromBinary<O>(method.output, await readAll(response));
  }

  /** Calls a server-streaming method. Leaving the loop closes the connection. */
  async *stream<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    signal: AbortSignal,
  ): AsyncGenerator<MessageShape<O>> {
    const body = envelope(toBinary<I>(method.input, create<I>(method.input, request)));
    // Chunks are joined only when they complete a header or a message. Joining each one would take quadratic time.
    let [chunks, size, needed] = [[] as Buffer[], 0, HEAD_BYTES];
    for await (const chunk of readChunks(await this.#post(method, "application/connect+proto", body, signal))) {
      chunks.push(chunk);
      if ((size += chunk.length) < needed) continue;
      let pending = Buffer.concat(chunks);
      while (pending.length >= (needed = HEAD_BYTES)) {
        const [flags, end] = [pending.readUInt8(), HEAD_BYTES + pending.readUInt32BE(1)];
        if ((flags & ~END_OF_STREAM) !== 0 || end > MAX_MESSAGE_BYTES) throw new Error("the response is not a hoist stream");
        if (pending.length < (needed = end)) break;
        const message = pending.subarray(HEAD_BYTES, end);
        pending = pending.subarray(end);
        if (flags === END_OF_STREAM) throw parseError(message) ?? new Error("the server ended the stream");
        const decoded = fromBinary<O>(method.output, message);
        if (message.length > LARGE_MESSAGE_BYTES) await nextTurn();
        yield decoded;
      }
      [chunks, size] = [[pending], pending.length];
    }
  }

  async #post(method: DescMethod, type: string, body: Uint8Array, signal: AbortSignal): Promise<http.IncomingMessage> {
    const url = `${this.address}/${method.parent.typeName}/${method.name}`;
    const headers = { ...this.#headers, "content-type": type, "connect-protocol-version": "1" };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      signal.throwIfAborted();
      this.closeIdleConnections(MAX_CONNECTION_AGE_MS);
      const sent = this.#protocol.request(url, { method: "POST", headers, agent: this.#agent, ...this.#dialer.options }, resolve);
      sent.on("error", reject).on("error", (error) => this.#dialer.recordFailure(error));
      sent.on("socket", (socket) => trackConnection(socket, this.address));
      sent.on("socket", (socket) => unrefDuring(sent, socket));
      // The option `signal` would destroy the socket with an error. If the response is complete by then, Node has no listener for that
      // error, and the process crashes.
      const abort = () => {
        reject(signal.reason as Error);
        sent.destroy();
      };
      signal.addEventListener("abort", abort);
      sent.on("close", () => signal.removeEventListener("abort", abort)).end(body);
    });
    const responseType = response.headers["content-type"] ?? "no content type";
    if (response.statusCode === 200 && responseType.startsWith(type)) return response;
    const error = responseType.includes("json") ? parseError(await readAll(response)) : void response.destroy();
    const message = `the response (HTTP ${response.statusCode}, ${responseType}) is not from hoist; check addr and any proxy`;
    const failure = error ?? new ServerError(CODES_OF_STATUS[response.statusCode!] ?? "unavailable", message);
    if (response.statusCode === 429) failure.retryAfterMs = parseRetryAfter(response.headers["retry-after"]);
    throw failure;
  }
}

/** Lets the process exit during a request. The agent may pass the socket on to a request of the application. */
function unrefDuring(request: http.ClientRequest, socket: Socket): void {
  socket.unref();
  request.once("close", () => socket.ref());
}

/** Converts a number of seconds or an HTTP date to a delay in milliseconds. Returns 0 for any other value. */
function parseRetryAfter(header = ""): number {
  return Math.max(0, /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()) || 0;
}

/** Whether a call failed before a connection was established, so that no server has seen it. */
export function connectionRefused(error: unknown): boolean {
  return ["ECONNREFUSED", "ENOTFOUND"].includes((error as NodeJS.ErrnoException | undefined)?.code ?? "");
}

/** Wraps a message in a Connect stream envelope. */
export function envelope(message: Uint8Array): Buffer {
  const framed = Buffer.concat([Buffer.alloc(HEAD_BYTES), message]);
  framed.writeUInt32BE(message.length, 1);
  return framed;
}

/**
 * Reads a response, and closes its connection if the reader stops early. Node 26 leaves the connection open if the response has arrived
 * completely, which would keep the process alive.
 */
async function* readChunks(response: http.IncomingMessage): AsyncGenerator<Buffer> {
  try {
    yield* response as AsyncIterable<Buffer>;
  } finally {
    if (!response.readableEnded) (response.socket as Socket | null)?.destroy();
  }
}

async function readAll(response: http.IncomingMessage): Promise<Buffer> {
  const chunks = [];
  let size = 0;
  for await (const chunk of readChunks(response)) {
    if ((size += chunk.length) > MAX_MESSAGE_BYTES) throw new Error("the response is too large to be from hoist");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Parses the Connect error in an error response or an end-of-stream message. Returns undefined if there is none. */
function parseError(body: Buffer): ServerError | undefined {
  type Failure = { code?: unknown; message?: unknown; error?: Failure };
  try {
    const json = JSON.parse(body.toString()) as Failure;
    const { code, message } = json.error ?? json;
    return typeof code === "string" && typeof message === "string" ? new ServerError(code, message) : undefined;
  } catch {
    return undefined;
  }
}
