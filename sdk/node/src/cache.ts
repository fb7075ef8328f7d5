import { createHash, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { mkdir, open, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { Batch, STEP_SIZE } from "./batch.js";
import { Copy } from "./copy.js";
import { SCHEMA_VERSION } from "./evaluator/definition.js";
import { messageOf } from "./evaluator/result.js";
import { runToEnd, type Steps } from "./evaluator/steps.js";
import type { Events } from "./events.js";
import type { Options } from "./options.js";
import type { Kept, Replica } from "./replica.js";
import { runInSlices } from "./slices.js";

/** The file consists of this line, a line with the SHA-256 of the JSON, and `Content` as JSON. */
const FIRST_LINE = "hoist node cache 1";
/** The JSON between the header and the first record. */
const RECORDS = ',"records":[';
/** The file is encoded and hashed in steps of this size. */
const PART_SIZE = 256 << 10;
/** How often the file is written when only its age has changed. */
const REFRESH_MS = 60_000;
/** How far a file's time may be in the future before its age counts as unknown. */
const CLOCK_SLACK_MS = 5000;

/** The fields that precede the records, in all releases. */
interface Header {
  owner: string;
  /** A hash of the token, if the token selects the tenant but not the environment. Missing in files of earlier releases. */
  tokenHash?: string | undefined;
  form: number;
  epoch: string;
  revision: number;
  changed: number;
  /** Missing in files of earlier releases. */
  changedAt?: number;
  /** Milliseconds since 1970. */
  knownAt: number;
}

interface Content extends Header {
  records: [name: string, record: string][];
  unreadable: [name: string, why: string][];
}

/** The cache file, which persists one environment across restarts. Failures are reported as warnings and never stop the client. */
export class Cache {
  /** The delay until the next save. It grows so that saving uses at most a tenth of the elapsed time. */
  pauseMs = 1000;
  /** Whether the loaded file was written with another token, which may belong to another tenant. */
  otherToken = false;
  readonly #path: string;
  /** Identifies the environment that the file must belong to. Serving another environment's flags would be worse than serving none. */
  readonly #owner: string;
  readonly #tokenHash: string | undefined;
  #saved = { version: 0, knownAt: -Infinity };
  /** The first two lines that this process last wrote. */
  #head = `${FIRST_LINE}\nnothing yet`;

  constructor(
    path: string,
    { tenant = "", environment = "", token = "" }: Options,
    private readonly events: Events,
  ) {
    this.#path = resolve(path);
    const tokenHash = sha256(token.trim()).slice(0, 16);
    this.#owner = `${tenant.trim()}/${environment.trim() || `token ${tokenHash}`}`;
    this.#tokenHash = environment.trim() && !tenant.trim() ? tokenHash : undefined;
  }

  /** Reads the file, if there is a usable one. */
  load(): Kept | undefined {
    try {
      const kept = runToEnd(this.#decode(readFileSync(this.#path)));
      this.#saved.knownAt = performance.now() - kept.ageMs;
      return kept;
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      const message = `the cache file ${this.#path} is not used: ${messageOf(cause)}; it is replaced once a server responds`;
      this.events.warn("cache read", message, { cause });
      return undefined;
    }
  }

  /** Returns whether the replica is newer than the file that was last loaded or saved. */
  isDue({ version, ageMs }: Replica, closing: boolean): boolean {
    return version !== this.#saved.version || performance.now() - ageMs - this.#saved.knownAt > (closing ? 1000 : REFRESH_MS);
  }

  /** Writes the file if that is due, as soon as the replica knows which definitions are unreadable. */
  async save(replica: Replica, closing: boolean): Promise<void> {
    if (!this.isDue(replica, closing)) return;
    while (replica.checking) await replica.checking;
    const began = performance.now();
    const { copy, ageMs, resetAt, version } = replica;
    const now = { version, knownAt: began - ageMs };
    const header = this.#headerOf(copy, ageMs);
    try {
      const parts = await runInSlices(encode(header, copy.records(), [...copy.unreadable]));
      if (!(await this.#holdsNewerThan(header, now.knownAt, resetAt))) {
        this.#head = parts[0]!.toString();
        await replaceFile(this.#path, parts);
      }
      this.#saved = now;
    } catch (cause) {
      this.events.warn("cache write", `the cache file ${this.#path} could not be written: ${messageOf(cause)}`, { cause });
    }
    this.pauseMs = Math.max(1000, 10 * (performance.now() - began));
  }

  /** Returns whether another process saved newer data. A process with a lagging server must not remove a kill from a shared file. */
  async #holdsNewerThan(own: Header, knownAt: number, resetAt: number): Promise<boolean> {
    try {
      const file = await readFile(this.#path);
      if (file.toString("utf8", 0, this.#head.length) === this.#head) return false;
      const { header } = await runInSlices(this.#verify(file));
      const now = performance.now();
      // A file from before the last reset may be from an abandoned history, whose revisions are not comparable.
      if (header.epoch !== own.epoch || ageOf(header) > now - resetAt) return ageOf(header) < now - knownAt;
      return header.revision > own.revision || (header.changedAt ?? 0) > (own.changedAt ?? 0);
    } catch {
      return false; // a file that cannot be used is replaced
    }
  }

  #headerOf({ epoch, revision, changed, changedAt }: Copy, ageMs: number): Header {
    const knownAt = Math.max(0, Math.floor(Date.now() - ageMs));
    return { owner: this.#owner, tokenHash: this.#tokenHash, form: SCHEMA_VERSION, epoch, revision, changed, changedAt, knownAt };
  }

  /** Checks a file's format, checksum and owner without parsing its records. */
  *#verify(file: Buffer): Steps<{ header: Header; json: Buffer }> {
    const [first = "", sum = ""] = file.toString("latin1", 0, 256).split("\n");
    if (first.trim() !== FIRST_LINE) throw new Error("it is not a cache file of this package");
    const json = file.subarray(first.length + sum.length + 2, file.lastIndexOf("}") + 1);
    const hash = createHash("sha256");
    for (let i = 0; i < json.length; i += PART_SIZE) yield void hash.update(json.subarray(i, i + PART_SIZE));
    if (sum.trim() !== hash.digest("hex")) throw new Error("it is truncated or was changed");
    const header = JSON.parse(`${json.toString("utf8", 0, json.indexOf(RECORDS))}}`) as Header;
    if (header.owner !== this.#owner) throw new Error("it belongs to another environment or token");
    return { header, json };
  }

  *#decode(file: Buffer): Steps<Kept> {
    const content = JSON.parse((yield* this.#verify(file)).json.toString()) as Content;
    // Without a server, a rotated token cannot be distinguished from a token of another tenant. The file remains a fallback, but
    // resuming from it could mix the flags of two tenants.
    const tenantUnknown = this.#tokenHash !== undefined && content.tokenHash !== this.#tokenHash;
    if (tenantUnknown && content.tokenHash) {
      this.otherToken = true;
      const message = `the cache file ${this.#path} was written with another token, and may belong to another tenant; set the option tenant`;
      this.events.warn("cache read", message);
    }
    const copy = new Copy(content.epoch, content.revision, content.changed, content.changedAt);
    const [records, unreadable] = [new Batch(), new Batch()];
    for (const [name, record] of content.records) yield* records.add(name, record);
    for (const [name, why] of content.unreadable) yield* unreadable.add(name, new Error(why));
    copy.apply(records);
    copy.apply(unreadable);
    const complete = !tenantUnknown && content.form === SCHEMA_VERSION && content.unreadable.length === 0 && copy.unreadable.size === 0;
    return { copy, ageMs: ageOf(content), complete };
  }
}

/** Returns a file in parts. The first part is its first two lines. */
function* encode(header: Header, definitions: ReturnType<Copy["records"]>, unreadable: Content["unreadable"]): Steps<Buffer[]> {
  const { names, records } = yield* definitions;
  const [hash, parts] = [createHash("sha256"), [] as Buffer[]];
  let text = `${JSON.stringify(header).slice(0, -1)}${RECORDS}`;
  const flush = () => {
    parts.push(Buffer.from(text));
    hash.update(parts.at(-1)!);
    text = "";
  };
  for (const [i, record] of records.entries()) {
    text += `${i > 0 ? "," : ""}[${JSON.stringify(names[i])},"`;
    // A cut may split a surrogate pair. Its halves are then escaped, and parsed as a pair again.
    for (let at = 0; at < record.length; at += STEP_SIZE) {
      text += JSON.stringify(record.slice(at, at + STEP_SIZE)).slice(1, -1);
      if (text.length > PART_SIZE) yield flush();
    }
    text += '"]';
  }
  text += `],"unreadable":${JSON.stringify(unreadable)}}`;
  flush();
  return [Buffer.from(`${FIRST_LINE}\n${hash.digest("hex")}\n`), ...parts, Buffer.from("\n")];
}

function ageOf({ knownAt }: Header): number {
  const age = Date.now() - knownAt;
  return age < -CLOCK_SLACK_MS ? Infinity : Math.max(0, age);
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Replaces a file atomically. Readers see the old or the new content, even after a crash or with concurrent writers. */
async function replaceFile(path: string, parts: Buffer[]): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  const temporary = `${path}.${randomUUID()}.tmp`;
  const file = await open(temporary, "wx", 0o600);
  try {
    await writeFile(file, parts)
      .then(() => file.sync())
      .finally(() => file.close());
    await rename(temporary, path);
  } finally {
    await rm(temporary, { force: true });
  }
}
