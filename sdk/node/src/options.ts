import type { Agent } from "node:http";
import type { Context, Result } from "./evaluator/index.js";

/** The options of a client. Only `addr` or `offlineFile` is required. */
export interface Options {
  /** Servers or edges, such as `http://127.0.0.1:7700`: an array, or a comma-separated string. */
  addr: string | readonly string[] | undefined;
  /** A token from `hoist token create --kind server`. */
  token?: string | undefined;
  /** Default: the token's tenant. */
  tenant?: string | undefined;
  /** Default: the token's environment. */
  environment?: string | undefined;
  /** Stores the last known flags, for starting while no server responds. Without `environment`, the file is bound to the token. */
  cacheFile?: string | undefined;
  /** Selects offline mode; see `OfflineOptions`. `addr` and `cacheFile` must then be undefined. */
  offlineFile?: string | undefined;
  /**
   * How long `open` and `ready` wait for a server before they fall back to the cache file; 0 starts from it at once. They do not wait
   * once every address has refused the connection. Default: 1,000, which also replaces 0 if `tenant` is not set and the file was
   * written with another token.
   */
  cacheWaitMs?: number | undefined;
  /** How long `open` and `ready` wait for flags. Default: 10,000. */
  startTimeoutMs?: number | undefined;
  /** The age from which data counts as stale, at least 5,000. Default: 15,000. */
  staleAfterMs?: number | undefined;
  /** The result for stale data: the last known value (the default), the caller's default, or that default with the error GENERAL. */
  whenStale?: "stale" | "default" | "error" | undefined;
  /** Called after each evaluation. Exceptions are logged. */
  hooks?: readonly ((exposure: Exposure) => unknown)[] | undefined;
  /**
   * The context attributes that exposures may carry, at most 32. Each is sent only for experiments that declare it as their covariate or
   * breakdown. Default: none.
   */
  exposureAttributes?: readonly string[] | undefined;
  /**
   * Further context attributes whose values outcomes carry as IDs, at most 32. They are needed for experiments on flags that the token
   * cannot read. Default: none.
   */
  units?: readonly string[] | undefined;
  /**
   * Names this application in usage reports and lists of clients. Default: $HOIST_APPLICATION, then $OTEL_SERVICE_NAME, then the name
   * of the package that npm started, then that of the script.
   */
  application?: string | undefined;
  /** Default: $HOIST_APPLICATION_VERSION, or else the version of the package that npm started. */
  applicationVersion?: string | undefined;
  /** Default: $HOIST_INSTANCE, or else the host name. */
  instance?: string | undefined;
  /** Adds up to 100 evaluated contexts, with their values, to each usage report, for the impact preview. Default: false. */
  sampleContexts?: boolean | undefined;
  /**
   * Reports about every 25 s the client's identity, the revision that it serves, evaluation counts, unknown keys, and the names and types
   * of context attributes, but not their values. False also turns off `sampleContexts`. Default: true.
   */
  reportUse?: boolean | undefined;
  /**
   * Whether the process may exit once it has nothing else to do, which closes the client. By default it may, unless the application has
   * a listener from `on`. True ignores listeners, and false keeps the process alive until `close`.
   */
  autoClose?: boolean | undefined;
  /** For your own certificate authority, a client certificate or a proxy: `new https.Agent({ ca })`. */
  agent?: Agent | undefined;
  /** Default: the console. */
  logger?: Logger | undefined;
}

/** The options of a client that serves a file and never connects. Its data counts as stale only if `staleAfterMs` is set. */
export interface OfflineOptions extends Omit<Options, "addr" | "cacheFile"> {
  /** A file from `hoist export --format sdk`. It is read once. */
  offlineFile: string;
}

/** Whether the options select offline mode. */
export function isOffline(options: Options | OfflineOptions): options is OfflineOptions {
  return (options as Partial<OfflineOptions> | undefined)?.offlineFile !== undefined;
}

/** Receives one-line warnings. The console, pino and winston are compatible. */
export interface Logger {
  warn(message: string): void;
}

/** An evaluation result with its reason and metadata. */
export interface Details<T> extends Omit<Result, "value"> {
  /** The flag's key. */
  readonly key: string;
  /** The caller's default after an error, and where the flag serves no value. */
  readonly value: T;
  /** The revision of the environment's last change. */
  readonly revision: number;
  /** The time since the data was last confirmed current; Infinity if it never was. */
  readonly ageMs: number;
  /** Whether `ageMs` exceeds `staleAfterMs`. */
  readonly stale: boolean;
  /** The flag's metadata. */
  readonly metadata: Readonly<Record<string, boolean | string | number>>;
}

/** One evaluation with its context, as passed to hooks. */
export interface Exposure extends Result {
  /** The flag's key. */
  readonly key: string;
  /** The caller's own object, not a copy. */
  readonly context: Context | undefined;
  /** The revision of the environment's last change. */
  readonly revision: number;
}

/** The limit for the names by which a client identifies itself. */
export const MAX_NAME_BYTES = 128;

type Check = [expected: string, fits: (value: unknown) => boolean];

const isText = (value: unknown) => typeof value === "string";
const has = (method: string) => (value: unknown) => typeof (Object(value) as Record<string, unknown>)[method] === "function";
const header: Check = ["one line of ASCII text", (value) => isText(value) && /^[ -~]*$/.test(value.trim())];
const name: Check = [
  `one line of at most ${MAX_NAME_BYTES} bytes`,
  (value) => isText(value) && Buffer.byteLength(value.trim()) <= MAX_NAME_BYTES && !/\p{Cc}/u.test(value.trim()),
];
const boolean: Check = ["true or false", (value) => typeof value === "boolean"];
// The upper limit exists because Node's timers treat a delay above 2^31 ms as 1 ms.
const milliseconds = (least: number): Check => [
  `milliseconds from ${least} to 2000000000`,
  (value) => typeof value === "number" && value >= least && value <= 2e9,
];

const CHECKS: Record<keyof Options, Check> = {
  addr: ["a URL or a list of URLs", (value) => [value].flat().every(isText)],
  token: header,
  tenant: header,
  environment: header,
  cacheFile: ["a path", isText],
  offlineFile: ["a path", isText],
  cacheWaitMs: milliseconds(0),
  startTimeoutMs: milliseconds(0),
  staleAfterMs: milliseconds(5000), // servers send a progress mark every second
  whenStale: ['"stale", "default" or "error"', (value) => value === "stale" || value === "default" || value === "error"],
  hooks: ["a list of functions", (value) => Array.isArray(value) && value.every((hook) => typeof hook === "function")],
  exposureAttributes: [
    "a list of at most 32 names of top-level context attributes",
    (value) => Array.isArray(value) && value.length <= 32 && value.every((name) => isText(name) && /^[^/]/.test(name)),
  ],
  units: [
    "a list of at most 32 names of context attributes",
    (value) => Array.isArray(value) && value.length <= 32 && value.every((name) => isText(name) && name !== ""),
  ],
  application: name,
  applicationVersion: name,
  instance: name,
  sampleContexts: boolean,
  reportUse: boolean,
  autoClose: boolean,
  agent: ["an http.Agent", has("addRequest")],
  logger: ["an object with a method warn", has("warn")],
};

/** Throws a TypeError that names the invalid option. It omits the value, which may be a secret. */
export function checkOptions(options: Options | OfflineOptions): void {
  const { addr, cacheFile } = (options ?? {}) as Partial<Options>;
  if (isOffline(options) && (addr || cacheFile)) {
    throw new TypeError("hoist: offlineFile cannot be combined with addr or cacheFile; set only one source of flags");
  }
  if (!isOffline(options) && !addr) {
    throw new TypeError('hoist: addr is required, as in { addr: "http://127.0.0.1:7700" }; to run without a server, set offlineFile');
  }
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(CHECKS, name)) {
      throw new TypeError(`hoist: the option ${JSON.stringify(name)} is unknown; there are ${Object.keys(CHECKS).join(", ")}`);
    }
    const [expected, fits] = CHECKS[name as keyof Options];
    if (value !== undefined && !fits(value)) throw new TypeError(`hoist: ${name} must be ${expected}`);
  }
}
