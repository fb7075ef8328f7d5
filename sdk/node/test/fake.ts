// A fake server for responses that a real server cannot produce on demand.
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { create, fromBinary, toBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { RecordEventsRequestSchema, RecordEventsResponseSchema, type RecordEventsRequest } from "../src/api/hoist/v1/event_pb.js";
import * as sync from "../src/api/hoist/v1/sync_pb.js";
import { envelope } from "../src/server.js";
import { until, type Scope } from "./helpers.js";

export type Frame = MessageInitShape<typeof sync.FollowResponseSchema>["frame"];
type Record = MessageInitShape<typeof sync.RecordSchema>;

export const record = <T extends { key: string }>(flag: T) => ({
  kind: sync.RecordKind.FLAG,
  key: flag.key,
  body: Buffer.from(JSON.stringify(flag)),
});
export const config = (key: string, value: string) => record({ key, kind: "config", type: "string", value });
/** By default, the stream never becomes late, so the client opens no stream that a test does not expect. */
export const progress = (revision: bigint, ageMs = 0n, epoch = "e", lateAfterMs = 86_400_000n): Frame => ({
  case: "progress",
  value: { epoch, revision, ageMs, lateAfterMs },
});
export const goAway: Frame = { case: "goAway", value: {} };

export function snapshot(revision: bigint, records: Record[], epoch = "e"): Frame {
  return { case: "snapshot", value: { epoch, revision, records, last: true } };
}

export function difference(from: bigint, to: bigint, upserts: Record[], more = false): Frame {
  return { case: "difference", value: { epoch: "e", from, to, upserts, more } };
}

export function encode(...frames: Frame[]): Buffer {
  return Buffer.concat(frames.map((frame) => envelope(toBinary(sync.FollowResponseSchema, create(sync.FollowResponseSchema, { frame })))));
}

export async function startFake(t: Scope) {
  const streams: { asked: sync.FollowRequest; response: ServerResponse; send: (...frames: Frame[]) => unknown }[] = [];
  const calls = { status: 200, batches: [] as RecordEventsRequest[], used: [] as string[], declared: [] };
  /** The requests of ReportUse, including those that failed. */
  const reports: sync.ReportUseRequest[] = [];
  /** The number of upcoming ReportUse requests that fail with 503. */
  let reportsToFail = 0;
  function answer(path: string, body: Buffer, response: ServerResponse) {
    if (path.endsWith("/Follow")) {
      response.setHeader("content-type", "application/connect+proto");
      const asked = fromBinary(sync.FollowRequestSchema, body.subarray(5));
      return streams.push({ asked, response, send: (...frames) => response.write(encode(...frames)) });
    }
    if (calls.status === 200 && path.endsWith("/Record")) {
      calls.batches.push(fromBinary(RecordEventsRequestSchema, body));
      const result = toBinary(RecordEventsResponseSchema, create(RecordEventsResponseSchema, { declaredAttributes: calls.declared }));
      return response.writeHead(200, { "content-type": "application/proto" }).end(result);
    }
    if (path.endsWith("/ReportUse")) reports.push(fromBinary(sync.ReportUseRequestSchema, body));
    if (reportsToFail > 0 && path.endsWith("/ReportUse")) {
      reportsToFail--;
      return response.writeHead(503, { "content-type": "application/proto" }).end();
    }
    if (calls.status === 200 && path.endsWith("/ReportUse")) {
      calls.used.push(...reports.at(-1)!.flags);
      const result = toBinary(sync.ReportUseResponseSchema, create(sync.ReportUseResponseSchema, { accepted: true }));
      return response.writeHead(200, { "content-type": "application/proto" }).end(result);
    }
    return response.writeHead(calls.status, { "content-type": "application/proto" }).end();
  }
  const server = createServer((request, response) => {
    buffer(request).then(
      (body) => answer(request.url!, body, response),
      () => response.destroy(),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  /** Waits for the next stream that a client opens. */
  const accept = () => until(() => streams.length).then(() => streams.shift()!);
  const failNextReport = () => void reportsToFail++;
  return { addr: `127.0.0.1:${(server.address() as AddressInfo).port}`, calls, reports, accept, failNextReport };
}
