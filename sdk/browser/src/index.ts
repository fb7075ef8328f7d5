export { createClient } from "./client.js";
export type { ClientFlags } from "./flags.js";
export type { Options } from "./options.js";
export { HoistProvider } from "./provider.js";
