// Finds the start, the response and the end of an HTTP request.
import type { EventEmitter } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { Target } from "./request-log.js";
import type { CountedRequest, RequestCounter } from "./requests.js";

/** A middleware for Express, Connect and `node:http`. It returns the result of `next`. */
export type Middleware = <T>(request: IncomingMessage, response: ServerResponse, next: () => T) => T;

/** A request with the fields that Node and Express add. */
type Request = IncomingMessage & Pick<Target, "route"> & { upgrade?: boolean; originalUrl?: string };

/** The HTTP equivalents of the gRPC status codes. */
const GRPC_STATUSES = [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];

/** Returns a middleware that counts requests. Without a counter, it only calls the handler. */
export function createMiddleware(counter: RequestCounter | undefined): Middleware {
  counter?.announce();
  return (request, response, next) => (counter ? serveRequest(counter, request, response, next) : next());
}

/** Runs a handler as a part of its request. A second pass restores the context of the first. */
export function serveRequest<T>(counter: RequestCounter, request: Request, response: ServerResponse, handler: () => T): T {
  const stream = request.httpVersionMajor === 2 && (request as unknown as Partial<Http2ServerRequest>).stream;
  if (stream) return serveStream(counter, stream, request.headers, handler);
  // The response of a closed or upgraded connection emits no further event, so its request would seem to hang.
  if (response.destroyed || request.upgrade || !counter.admitHttp(response, onResponseEnd)) return handler();
  return runHandler(counter, counter.find(response) ?? observeResponse(counter, request, response), handler);
}

/** Like `serveRequest`, for an HTTP/2 stream. */
export function serveStream<T>(counter: RequestCounter, stream: ServerHttp2Stream, headers: IncomingHttpHeaders, handler: () => T): T {
  if (stream.destroyed || !counter.admitHttp(stream, onClose)) return handler();
  return runHandler(counter, counter.find(stream) ?? observeStream(counter, stream, headers), handler);
}

function onClose(emitter: EventEmitter, listener: () => void): void {
  emitter.on("close", listener);
}

/** Calls a listener once. Only Node's own servers always emit `close`; the response of a serverless adapter may end with `finish`. */
function onResponseEnd(response: ServerResponse, listener: (complete?: boolean) => void): void {
  if ((response.req?.socket as { server?: unknown } | undefined)?.server) return onClose(response, listener);
  let ended = false;
  const end = (complete: boolean) => {
    if (!ended) listener(complete);
    ended = true;
  };
  response.on("finish", () => end(true)); // an adapter may emit it before writableEnded is set
  response.on("close", () => end(response.writableEnded));
}

function runHandler<T>({ current }: RequestCounter, counted: CountedRequest, handler: () => T): T {
  try {
    return current.run(counted, handler);
  } catch (error) {
    counted.fail();
    throw error;
  }
}

/** The events of a body have the context of the connection, and a body parser continues the request from them. */
function bindEvents({ current }: RequestCounter, counted: CountedRequest, body: EventEmitter): void {
  const emit = body.emit.bind(body) as (...event: unknown[]) => boolean;
  body.emit = (...event: unknown[]) => current.run(counted, emit, ...event);
}

/** Begins an HTTP/1 request, stops its clock at the response headers, and ends it with the response. */
function observeResponse(counter: RequestCounter, request: Request, response: ServerResponse & { _headerSent?: boolean }): CountedRequest {
  const { socket } = request;
  const counted = counter.begin(response, () => ({
    method: request.method,
    path: request.originalUrl ?? request.url,
    route: request.route,
  }));
  bindEvents(counter, counted, request);
  let tooLate = false;
  // Node has no event for the headers, but also writes implicit headers through this method.
  const writeHead = response.writeHead.bind(response) as (...head: unknown[]) => ServerResponse;
  response.writeHead = (...head: unknown[]) => {
    const result = writeHead(...head);
    tooLate = socket?.destroyed; // the requests of serverless adapters may have no socket
    if (!tooLate) counted.respond(response.statusCode);
    return result;
  };
  onResponseEnd(response, (complete = response.writableEnded) => {
    const finished = !tooLate && complete;
    // writeHead only buffers the headers until the first write, and headersSent does not show the difference.
    if (!finished && (tooLate || !response._headerSent)) counted.abandon();
    else if (counted.status === undefined) counted.respond(response.statusCode);
    // After an exception in a response that has begun, Express destroys the socket. A caller that leaves ends or resets it instead.
    if (!finished && (response.errored || !(socket?.readableEnded || socket?.errored))) counted.fail();
    counted.end();
  });
  return counted;
}

/** Like `observeResponse`, for HTTP/2. Both of Node's APIs respond through the stream. */
function observeStream(counter: RequestCounter, stream: ServerHttp2Stream, headers: IncomingHttpHeaders): CountedRequest {
  const counted = counter.begin(stream, () => ({ method: headers[":method"], path: headers[":path"] }));
  bindEvents(counter, counted, stream);
  for (const name of ["respond", "respondWithFD", "respondWithFile"] as const) {
    const respond = stream[name].bind(stream) as (...response: unknown[]) => void;
    stream[name] = (...response: unknown[]) => {
      respond(...response);
      counted.respond(statusOf(stream));
    };
  }
  const destroy = stream.destroy.bind(stream);
  stream.destroy = (...cause) => {
    // If the caller leaves, Node closes the stream or destroys the session first.
    if (!stream.closed && !stream.writableEnded && stream.session?.destroyed === false) counted.fail();
    return destroy(...cause);
  };
  stream.prependListener("close", () => {
    if (stream.headersSent) counted.respond(statusOf(stream));
    else counted.abandon();
    counted.end();
  });
  return counted;
}

function statusOf({ sentHeaders, sentTrailers }: Partial<ServerHttp2Stream>): number {
  const grpcStatus = Number(sentTrailers?.["grpc-status"] ?? sentHeaders?.["grpc-status"] ?? 0);
  return grpcStatus === 0 ? Number(sentHeaders?.[":status"] ?? 200) : (GRPC_STATUSES[grpcStatus] ?? 500);
}
