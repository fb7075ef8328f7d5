import { readFileSync } from "node:fs";
import { Copy } from "./copy.js";
import { SEGMENT } from "./evaluator/clause.js";
import type { FlagDefinition, SegmentDefinition } from "./evaluator/definition.js";
import { messageOf } from "./evaluator/result.js";
import { Events } from "./events.js";
import type { OfflineOptions } from "./options.js";
import { Replica } from "./replica.js";
import type { Source } from "./source.js";

/** The file that `hoist export --format sdk` writes. */
interface Content {
  sdkFormat?: unknown;
  environment: string;
  revision: number;
  exportedAt: string;
  flags?: FlagDefinition[];
  segments?: SegmentDefinition[];
}

interface OfflineFile {
  content: Content;
  copy: Copy;
  ageMs: number;
}

const REMEDY = "write one with hoist export --format sdk, and add --from FOLDER to convert flag files";

/** The Source that serves a file. It never connects to a server, and discards events. */
export class Offline implements Source {
  readonly events: Events;
  readonly error = new Error("the client is offline");
  readonly started = Promise.resolve();
  readonly #replica: Replica;

  constructor({ offlineFile, environment = "", staleAfterMs = Infinity, logger }: OfflineOptions) {
    this.events = new Events(logger);
    this.#replica = new Replica(this.events, staleAfterMs);
    const { copy, ageMs } = readOfflineFile(offlineFile, environment.trim());
    this.#replica.restore({ copy, ageMs, complete: true });
  }

  get copy(): Copy {
    return this.#replica.copy;
  }

  get ageMs(): number {
    return this.#replica.ageMs;
  }

  get stale(): boolean {
    return this.#replica.stale;
  }

  fallBack(): void {}
  count(): void {}
  evaluated(): void {}
  track(): void {}

  waitCurrent(): Promise<boolean> {
    return Promise.resolve(false);
  }

  flush(): Promise<boolean> {
    return Promise.resolve(true);
  }

  close(): Promise<void> {
    this.#replica.close();
    return Promise.resolve();
  }
}

/** Reads and compiles an offline file, or throws an error that names it. An empty `environment` accepts the file of any environment. */
export function readOfflineFile(path: string | URL, environment: string): OfflineFile {
  try {
    return decode(readFileSync(path, "utf8"), environment);
  } catch (cause) {
    throw new Error(`hoist: cannot use the offline file ${String(path)}: ${messageOf(cause)}`, { cause });
  }
}

/** Compiles every definition. Unlike a stream, the file has no last known state to fall back to, so one unreadable definition rejects it. */
function decode(text: string, environment: string): OfflineFile {
  const content = parse(text);
  const exportedAt = Date.parse(content.exportedAt);
  if (content.sdkFormat !== 1 || Number.isNaN(exportedAt)) throw new Error(`not an SDK flag file; ${REMEDY}`);
  if (environment && environment !== content.environment) {
    throw new Error(`it holds environment ${JSON.stringify(content.environment)}, not ${JSON.stringify(environment)}`);
  }
  const copy = new Copy("offline", content.revision);
  const put = (name: string, definition: object) => {
    if (copy.get(name)) throw new Error(`duplicate key ${JSON.stringify(name)}`);
    copy.put(name, JSON.stringify(definition));
  };
  for (const flag of content.flags ?? []) put(flag.key, flag);
  for (const segment of content.segments ?? []) put(SEGMENT + segment.key, segment);
  return { content, copy, ageMs: Math.max(0, Date.now() - exportedAt) };
}

function parse(text: string): Content {
  try {
    return Object(JSON.parse(text.replace(/^\uFEFF/, ""))) as Content;
  } catch (cause) {
    throw new Error(`not an SDK flag file (${messageOf(cause)}); ${REMEDY}`, { cause });
  }
}
