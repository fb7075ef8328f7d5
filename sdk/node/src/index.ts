/** hoist feature flags, evaluated in process. */
export { Client, type Status } from "./client.js";
export { serializeClientFlags, type ClientFlag, type ClientFlags } from "./client-flags.js";
export type { Context, ContextLike, ErrorCode, JsonObject, JsonValue, Reason, Value } from "./evaluator/index.js";
export type { ClientEvent, EventKind } from "./events.js";
export type { Middleware } from "./middleware.js";
export type { Details, Exposure, Logger, OfflineOptions, Options } from "./options.js";
