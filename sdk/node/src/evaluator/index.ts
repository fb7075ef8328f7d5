/** The standalone evaluator. It uses no network, clock or Node API, so it also runs in Deno, Bun and workers. */
export type { Context as ContextLike, StringKeyContext as Context } from "./context.js";
export type { Clause, FlagDefinition, JsonObject, JsonValue, Rule, SegmentDefinition, Serve, Split, Value } from "./definition.js";
export { Environment } from "./environment.js";
export type { ErrorCode, Reason, Result } from "./result.js";
