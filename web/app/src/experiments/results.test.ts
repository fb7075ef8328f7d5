import assert from "node:assert/strict";
import { test } from "node:test";
import { relativeMargin, splitVerdict, csv, freeKey, describeVerdict, axisRange } from "./results";
import { numberIn } from "../shared/values";

test("splitVerdict: separates the headline from the explanation", () => {
  const splitVerdictOf = (results: object, state = "RUNNING") => splitVerdict({ state, results });
  assert.deepEqual(splitVerdictOf({ verdict: "better", variant: "a: b", explanation: "sales +2.1 % (0.4 to 3.8)" }), {
    says: "a: b is better",
    why: "Sales +2.1 % (+0.4\u00a0% to +3.8\u00a0%)",
  });
  assert.deepEqual(splitVerdictOf({ verdict: "undecided", explanation: "about 6 days at this rate" }), {
    says: "Not decided yet",
    why: "About 6 days at this rate",
  });
  assert.deepEqual(splitVerdictOf({ verdict: "untrusted", explanation: "users are split 52:48 instead of 50:50" }), {
    says: "Results are not reliable",
    why: "Users are split 52:48 instead of 50:50",
  });
  assert.deepEqual(splitVerdictOf({ verdict: "nobody", words: "not started" }, "DRAFT"), { says: "Not started", why: "" });
});

test("splitVerdict: takes the headline from the state and the blockers, whatever the wording", () => {
  const headline = (state: string, metric?: string) => {
    const blockers = metric ? [{ code: "no_events", metric }] : [];
    return splitVerdict({ state, results: { verdict: "undecided", words: "any text", metrics: [{ metric: { key: "sales" } }], blockers } })
      .says;
  };
  assert.equal(headline("RUNNING", "sales"), "No data");
  assert.equal(headline("COMPLETED", "sales"), "No data");
  assert.equal(headline("RUNNING", "a-guardrail"), "Not decided yet");
  assert.equal(headline("PAUSED"), "Not decided yet");
  assert.equal(headline("COMPLETED"), "Ended without a verdict");
});

test("relativeMargin: has the sign of the harmful direction", () => {
  const arms = [{ value: 0.2 }];
  assert.equal(relativeMargin({ metric: { kind: "rate", good: "up", margin: 1 }, arms })?.toFixed(3), "-0.050");
  assert.equal(relativeMargin({ metric: { kind: "mean", good: "down", margin: 1 }, arms }), 0.01);
  assert.equal(relativeMargin({ metric: { kind: "rate", good: "up", margin: 1 }, arms: [{ value: 0 }] }), undefined);
  assert.equal(relativeMargin({ metric: { kind: "rate", good: "up" }, arms }), undefined);
});

test("axisRange: a wide guardrail interval does not hide the primary metric", () => {
  const metric = (high: number) => ({ arms: [{}, { difference: { relative: true, low: 0, high } }] });
  assert.equal(axisRange([metric(0.038), metric(0.05)]), 0.06);
  assert.equal(axisRange([metric(0.01), metric(3)]), 0.04);
  assert.equal(axisRange([]), 0.01);
});

test("describeVerdict: labels each verdict", () => {
  const describeDifference = (difference: object, guardrail = false, state = "RUNNING") =>
    describeVerdict({ state }, { guardrail }, { variant: "blue", difference }).text;
  assert.deepEqual(
    [
      describeDifference({ verdict: "worse" }),
      describeDifference({ verdict: "undecided", safe: true }),
      describeDifference({ verdict: "undecided" }),
      describeDifference({ verdict: "undecided" }, true),
      describeDifference({ verdict: "undecided" }, false, "COMPLETED"),
    ],
    ["worse with blue", "within the margin", "not decided", "no difference detected", "no difference detected"],
  );
});

test("freeKey: derives an unused key from a name", () => {
  assert.equal(freeKey("  Größe & Preis ", new Set(), "x"), "gro-e-preis");
  assert.equal(freeKey("Orders", new Set(["orders", "orders-2"]), "x"), "orders-3");
  assert.equal(freeKey("注文", new Set(), "metric"), "metric");
});

test("csv: quotes fields and keeps full precision", () => {
  const quoted = 'a"b';
  const x = {
    key: "x",
    results: {
      metrics: [
        {
          metric: { key: "m" },
          arms: [
            { variant: quoted, people: 2, value: 0.5 },
            {
              variant: "c",
              people: 3,
              difference: {
                estimate: 0.1,
                relative: true,
                verdict: "better",
                confidence: 0.95,
                decidedAt: "2030-01-01T00:00:00.500Z",
                latest: { estimate: 0.2, high: 0.3 },
              },
            },
          ],
        },
      ],
    },
  };
  assert.deepEqual(csv(x).split("\n").slice(1), [
    'x,m,"a""b",2,0.5,,,,,,,,people,,,,,,',
    "x,m,c,3,0,0.1,0,0,true,0,0,better,people,0.95,2030-01-01T00:00:00Z,0.2,0,0.3,false",
    "",
  ]);
});

test("describeVerdict: missing data is not reported as no difference", () => {
  for (const difference of [undefined, { verdict: "undecided", tooFewEvents: true }]) {
    assert.equal(describeVerdict({ state: "COMPLETED" }, { guardrail: true }, { difference }).text, "not enough data");
  }
  const [metrics, blockers] = [[{ metric: { key: "orders" } }], [{ code: "no_events", metric: "orders" }]];
  const results = { verdict: "undecided", explanation: "orders has no events", metrics, blockers };
  assert.deepEqual(splitVerdict({ results }), { says: "No data", why: "Orders has no events" });
});

test("numberIn: parses unambiguous numbers and names the field in errors", () => {
  const read = ["10000", " 2.5 ", "2,5", "0,25", "-3", ".5", "10.000", "1e+21"].map((text) => numberIn("Limit", text));
  assert.deepEqual(read, [10000, 2.5, 2.5, 0.25, -3, 0.5, 10, 1e21]);
  for (const text of ["10,000", "0,125"]) {
    assert.throws(() => numberIn("Limit", text), /^Error: Limit: “.*” can mean two numbers/);
  }
  for (const text of ["", " ", "many", "5 %", "1,000,000", "1.000,5", "10 000", "0x10", "Infinity", "1e999"]) {
    assert.throws(() => numberIn("Limit", text), /^Error: Limit: invalid number “.*”/);
  }
});

test("splitVerdict: explains a verdict with the current estimate, and keeps its caveats", () => {
  const whyOf = (verdict: string, faded: boolean, blockers: object[]) => {
    const difference = { verdict, faded, text: "+77 %", latest: { text: "+103 %" } };
    const metrics = [{ metric: { key: "sales" }, arms: [{ variant: "red" }, { variant: "blue", difference }] }];
    return splitVerdict({ state: "RUNNING", results: { verdict, variant: "blue", metrics, blockers } }).why;
  };
  assert.equal(whyOf("better", false, []), "Sales +103 %");
  assert.equal(whyOf("better", false, [{ variant: "blue", text: "errors has no events" }]), "Sales +103 %; errors has no events");
  assert.equal(whyOf("worse", true, []), "Sales +103 %; the effect has faded");
});
