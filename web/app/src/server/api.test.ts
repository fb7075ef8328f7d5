import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { api, sendWrite } from "./api";

interface Sent {
  url: string;
  body: { key?: string; write?: { requestId?: string; comment?: string } };
}

/** recordRequests replaces fetch with a stub that returns the response, and returns the list of requests that it receives. */
function recordRequests(t: TestContext, response: object): Sent[] {
  const sent: Sent[] = [];
  Object.assign(globalThis, { location: { search: "" } });
  t.mock.method(globalThis, "fetch", (url: string, { body }: { body: string }) => {
    sent.push({ url, body: JSON.parse(body) as Sent["body"] });
    return Promise.resolve(new Response(JSON.stringify(response)));
  });
  return sent;
}

test("api.read: sends the request unchanged", async (t) => {
  const sent = recordRequests(t, { state: { revision: "7" } });
  const { state } = await api.read("FlagService/Get", { key: "checkout" });
  assert.equal(state?.revision, "7");
  assert.deepEqual(sent, [{ url: "../hoist.v1.FlagService/Get", body: { key: "checkout" } }]);
});

test("sendWrite: adds a request ID to the write options", async (t) => {
  const sent = recordRequests(t, {});
  await sendWrite("FlagService/Kill", { key: "checkout", write: { comment: "errors" } });
  assert.equal(sent[0].url, "../hoist.v1.FlagService/Kill");
  assert.equal(sent[0].body.write?.comment, "errors");
  assert.match(sent[0].body.write.requestId ?? "", /^[0-9a-f]{32}$/);
});

test("api.read: fails at its deadline", async (t) => {
  recordRequests(t, {});
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(
    globalThis,
    "fetch",
    (_: string, { signal }: RequestInit) => new Promise((_, reject) => signal?.addEventListener("abort", reject)),
  );
  const read = api.read("EnvironmentService/List", {});
  t.mock.timers.tick(10_000);
  await assert.rejects(read, /has not responded within 10/);
});

test("api.read: does not take a truncated response for an empty one", async (t) => {
  recordRequests(t, {});
  t.mock.method(globalThis, "fetch", () => Promise.resolve(new Response('{"flags":[')));
  await assert.rejects(api.read("FlagService/List", {}), /unreachable/);
});

/** invalidCalls is never run: `tsc` fails if one of its calls compiles. */
export async function invalidCalls(): Promise<void> {
  // @ts-expect-error unknown procedure
  await api.read("FlagService/Find", {});
  // @ts-expect-error streaming procedure
  await api.read("RolloutService/Watch", {});
  // @ts-expect-error a write sent as a read would have no request ID
  await api.read("FlagService/Kill", {});
  // @ts-expect-error the server rejects write options in a read
  await sendWrite("FlagService/Get", {});
  // @ts-expect-error unknown request field of a read
  await api.read("FlagService/Get", { flag: "checkout" });
  // @ts-expect-error unknown request field of a write
  await sendWrite("FlagService/Kill", { flag: "checkout" });
  // @ts-expect-error wrong field type
  await sendWrite("FlagService/SetEnabled", { enabled: "yes" });
  // @ts-expect-error unknown response field of a read
  void (await api.read("FlagService/Get", {})).flags;
  // @ts-expect-error unknown response field of a write
  void (await sendWrite("FlagService/Kill", {})).flags;
}
