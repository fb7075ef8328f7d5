// The test service for the contract tests; see sdk/spec/contract.md.
import { createInterface } from "node:readline";
import { Flags } from "../src/hoisttest.js";
import { Client, type Context, type Options } from "../src/index.js";

interface Request {
  op: string;
  options: Omit<Options, "whenStale"> & { whenStale?: "serve" | "default" | "error"; testFile?: string };
  flag: string;
  type: "boolean" | "string" | "number" | "object";
  default: never;
  serve: never;
  context: Context;
  event: string;
  value: number;
  timeoutMs: number;
  id: string;
  evaluations?: Request[];
  outcome: "ok" | "throw" | "fail";
}

let client: Client | undefined;
/** The open jobs by ID. Each function ends its job, and returns the wrapper's result. */
const jobs = new Map<string, (outcome: Request["outcome"]) => Promise<string>>();

const print = (line: object) => process.stdout.write(JSON.stringify(line) + "\n");

/** Parses a request, with a bigint for each integer that a number would round. Node 20 does not pass the source text to a reviver. */
function parse(line: string): Request {
  const marked = line.replace(/"(?:[^"\\]|\\.)*"|[-+.\deE]+/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `{"$bigint":"${token}"}` : token,
  );
  return JSON.parse(marked, (_, value: { $bigint?: string } | null) => (value?.$bigint ? BigInt(value.$bigint) : value)) as Request;
}

function start({ whenStale, testFile, ...options }: Request["options"]): void {
  client = testFile ? new Flags().load(testFile) : new Client({ ...options, whenStale: whenStale === "serve" ? "stale" : whenStale });
  for (const event of ["READY", "STALE", "CHANGED", "ERROR"] as const) client.on(event, ({ flags }) => print({ event, flags }));
}

function beginRequest(flags: Client, { id, evaluations }: Request): void {
  let end: (outcome: Request["outcome"]) => void;
  const result = flags.countRequest(async () => {
    for (const { flag, type, default: otherwise, context } of evaluations ?? []) {
      if (flag) flags[`${type}Details`](flag, otherwise, context);
      else flags.clientFlags(context);
    }
    const outcome = await new Promise((resolve) => (end = resolve));
    if (outcome === "throw") throw new Error("job failed");
    if (outcome === "fail") flags.failRequest();
    return "done";
  });
  jobs.set(id, (outcome) => (end(outcome), result));
}

async function handle(request: Request): Promise<object | void> {
  if (request.op === "start") return start(request.options);
  if (!client) throw new Error("the client is not started");
  switch (request.op) {
    case "ready":
      return client.ready();
    case "evaluate": {
      const details = client[`${request.type}Details`](request.flag, request.default, request.context);
      const { value, variant, reason, ruleId, label, errorCode, stale } = details;
      return { value, variant, reason, ruleId, label, errorCode, stale };
    }
    case "clientFlags":
      return { result: client.clientFlags(request.context) };
    case "status": {
      const { epoch, revision, connected } = client.status();
      return { epoch, revision, connected, unreadable: client.unreadable() };
    }
    case "waitCurrent":
      return client.waitCurrent(request.timeoutMs);
    case "track":
      return client.track(request.event, request.context, request.value);
    case "beginRequest":
      return beginRequest(client, request);
    case "endRequest":
      return { value: await jobs.get(request.id)!(request.outcome) };
    case "flush":
      return { accepted: await client.flush() };
    case "set":
      return void (client as Flags).set(request.flag, request.serve);
    case "cycleProvider": {
      const provider = new (await import("../src/openfeature.js")).HoistProvider(client);
      await provider.initialize();
      return provider.onClose();
    }
    case "close":
      return client.close();
  }
  throw new Error(`unknown op ${request.op}`);
}

for await (const line of createInterface(process.stdin)) {
  print((await handle(parse(line)).catch((error: Error) => ({ error: error.message }))) ?? {});
}
await client?.close();
