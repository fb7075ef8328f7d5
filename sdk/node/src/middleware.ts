import type { IncomingMessage, ServerResponse } from "node:http";
import type { CountedRequest, RequestCounter } from "./requests.js";

/** A middleware for Express, Connect and `node:http`. It returns the result of `next`. */
export type Middleware = <T>(request: IncomingMessage, response: ServerResponse, next: () => T) => T;

/** Returns a middleware that counts requests. Without a counter, it only calls the handler. */
export function createMiddleware(counter: RequestCounter | undefined): Middleware {
  counter?.announce();
  return (request, response, next) => {
    if (!counter?.isActive()) return next();
    const { current } = counter;
    // The response of a closed or upgraded connection emits no further event, so its request would seem to hang.
    if (current.getStore()?.response === response || response.destroyed || (request as { upgrade?: boolean }).upgrade) return next();
    const counted = counter.begin();
    observeResponse(counted, request, response);
    // The events of a body have the context of the connection, and a body parser continues the request from them.
    const emit = request.emit.bind(request) as (...event: unknown[]) => boolean;
    request.emit = (...event: unknown[]) => current.run(counted, emit, ...event);
    try {
      return current.run(counted, next);
    } catch (error) {
      counted.fail();
      throw error;
    }
  };
}

/** Stops the request's clock at the response headers, and ends the request when the response closes. */
function observeResponse(counted: CountedRequest, request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  counted.response = response;
  // Node has no event for the headers, but also writes implicit headers through this method.
  const writeHead = response.writeHead.bind(response) as (...head: unknown[]) => ServerResponse;
  response.writeHead = (...head: unknown[]) => {
    const result = writeHead(...head);
    const abandoned = !counted.response;
    counted.stopClock();
    if (!abandoned && response.statusCode >= 500 && response.statusCode <= 599) counted.fail();
    return result;
  };
  response.on("close", () => {
    // After an exception in a response that has begun, Express destroys the socket. A caller that leaves ends or resets it instead.
    const unfinished = !response.writableEnded && request.httpVersionMajor === 1;
    if (unfinished && (response.errored || !(socket.readableEnded || socket.errored))) counted.fail();
    counted.end();
  });
}
