// Experiments. Users are counted only minutes after their exposure, so tests of results use mocked responses.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, chooseAction, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const colours = ["red", "blue", "green"].map((key) => ({ key, value: key }));
const button = { type: "string", enabled: true, variants: colours.slice(0, 2), default: { variant: "red" } };
let hoist;

async function startServer() {
  const server = await startDevServer({
    flags: [
      { ...button, key: "button" },
      { ...button, key: "headline", variants: colours },
    ],
  });
  await server.call("ExperimentService/PutMetric", {
    environment: "dev",
    metric: { key: "returns", event: "return", kind: "rate", good: "down", window: "1h", margin: 1 },
  });
  const arms = colours.map(({ key }, i) => ({ variant: key, weight: i === 0 ? 34 : 33 }));
  await server.call("ExperimentService/Put", {
    environment: "dev",
    experiment: { key: "words", name: "Which words?", flag: "headline", arms, metric: "returns" },
  });
  return server;
}

before(async () => {
  hoist = await startServer();
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(startServer);
const open = (t, address, options) => visit(t, browser, hoist.url, options?.token ?? hoist.admin, address, options);

/** applyRequestAndReturn applies the change request that the UI has moved to, if the mode needs one, and returns to its experiment. */
async function applyRequestAndReturn(page, { mode, hoist }) {
  if (mode.protected) {
    await page.waitForURL(/review=/);
    await mode.applyIfProposed(hoist);
    await page.getByRole("link", { name: "View experiment" }).click();
  }
}

const variantsOfSampleUsers = async (hoist) =>
  new Set(await Promise.all(Array.from({ length: 40 }, (_, i) => hoist.evaluateVariant("button", { targetingKey: `user-${i}` }))));

testInEachMode("experiment lifecycle: create, pause, resume and ship", async (_, { hoist, mode, visit }) => {
  const { page } = await visit("flag=button");
  await chooseAction(page, "Create experiment");
  await page.getByRole("button", { name: "New metric" }).click();
  await typeInto(page.getByLabel("Name, such as"), "Orders");
  await typeInto(page.getByLabel("Event that your application reports"), "purchase");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("radio", { name: "Use Orders as the primary metric" }).check();
  await page.getByRole("checkbox", { name: "Use returns as a guardrail" }).check();
  await typeInto(page.getByLabel("Question"), "Does blue sell more?");
  await page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Experiments" }).click();
  await page.getByRole("link", { name: "Create experiment" }).click();
  await typeInto(page.getByLabel("Flag", { exact: true }), "headline");
  assert.equal(await page.getByLabel("Question").inputValue(), "", "the input belongs to another flag");
  await page.goBack();
  await page.getByRole("link", { name: "Which words?" }).waitFor();
  await page.goBack();
  assert.equal(await page.getByLabel("Question").inputValue(), "Does blue sell more?");
  await page.getByRole("button", { name: "Review and start" }).click();
  await page.getByRole("dialog").locator(".effect", { hasText: /50\s%/ }).waitFor();
  await page
    .getByRole("dialog")
    .getByRole("button", { name: mode.label("Start"), exact: true })
    .click();
  await applyRequestAndReturn(page, { mode, hoist });
  await page.getByRole("heading", { name: "Does blue sell more?", exact: true }).waitFor();
  await page.getByText("No users counted yet").waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["red", "blue"]));
  const clickAndConfirm = async (name, action = name) => {
    await page.getByRole("button", { name, exact: true }).click();
    await page.getByRole("dialog").getByRole("button", { name: action, exact: true }).click();
  };
  await clickAndConfirm("Pause");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["red"]));
  await clickAndConfirm("Resume");
  await page.getByRole("button", { name: "Pause" }).waitFor();
  await clickAndConfirm("Ship blue", mode.label("Ship blue"));
  await applyRequestAndReturn(page, { mode, hoist });
  await page.getByText("The experiment ended with blue.").waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["blue"]));
  const { experiment } = await hoist.call("ExperimentService/Get", { environment: "dev", key: "button" });
  assert.deepEqual([experiment.metric, experiment.guardrails, experiment.winner], ["orders", ["returns"], "blue"]);
});

testInEachMode("experiment start: turns targeting on, with the off variant as the control", async (_, { hoist, mode, visit }) => {
  const flag = { ...button, key: "button", enabled: false, off: "red", default: { variant: "blue" } };
  await hoist.call("FlagService/Put", { environment: "dev", flag });
  const { page } = await visit("compare=button");
  await page.getByRole("row", { name: /red\s*control/ }).waitFor();
  await page.getByRole("button", { name: "Review and start" }).click();
  await page.getByRole("dialog").locator(".effect", { hasText: /50\s%/ }).waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["red"]));
  await page
    .getByRole("dialog")
    .getByRole("button", { name: mode.label("Start"), exact: true })
    .click();
  await applyRequestAndReturn(page, { mode, hoist });
  await page.getByText("No users counted yet").waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["red", "blue"]));
  await page.getByRole("button", { name: "Pause", exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Pause", exact: true }).click();
  await page.getByRole("button", { name: "Resume" }).waitFor();
  assert.deepEqual(await variantsOfSampleUsers(hoist), new Set(["red"]));
});

test("experiment form: the control is what users get while a schedule enables the flag", async (t) => {
  const own = await startDevServer({ flags: [{ ...button, key: "button", enabled: false, off: "red", default: { variant: "blue" } }] });
  t.after(own.stop);
  await eventually("a schedule for the next second", () => {
    const schedule = { environment: "dev", flag: "button", action: "ENABLE", start: new Date(Date.now() + 1000).toISOString() };
    return own.call("ScheduleService/Create", { schedule }).catch(() => false); // a slow machine may miss the time
  });
  await eventually("the launch", async () => (await own.evaluateVariant("button")) === "blue");
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev&compare=button");
  await page.getByRole("row", { name: /blue\s*control/ }).waitFor();
  await page.getByText("Only a schedule keeps targeting on").waitFor();
});

/** mockResults returns mock results for two arms. */
const mockResults = (verdict, explanation, split) => ({
  verdict,
  explanation,
  variant: verdict === "better" ? "blue" : "",
  split: { people: split, expected: [500, 500], wrong: verdict === "untrusted", pValue: 0.4 },
  metrics: [
    {
      metric: { key: "orders", name: "Orders", kind: "rate", event: "purchase", good: "up", window: "24h" },
      arms: [
        { variant: "red", people: split[0], value: 0.3 },
        {
          variant: "blue",
          people: split[1],
          value: 0.306,
          difference: {
            estimate: 0.021,
            low: 0.004,
            high: 0.038,
            relative: true,
            verdict: "better",
            eValue: 44,
            pValue: 0.01,
            text: "+2.1 % (0.4 to 3.8)",
          },
        },
      ],
    },
  ],
});

test("experiment results: show the confidence level, latched and current numbers, and missing data", async (t) => {
  const now = mockResults("better", "orders +2.1 % (0.4 to 3.8)", [501, 499]);
  Object.assign(now.metrics[0].arms[1].difference, {
    confidence: 0.975,
    decidedAt: "2026-01-02T03:04:00Z",
    latest: { relative: true, text: "+1.0 % (-0.2 to 2.2)" },
  });
  now.metrics.push({
    metric: { key: "errors", kind: "rate" },
    guardrail: true,
    arms: [
      { variant: "red", people: 501 },
      { variant: "blue", people: 499, difference: { verdict: "undecided", text: "too few events", tooFewEvents: true } },
    ],
  });
  Object.assign(now, {
    safeToShip: false,
    blockers: [{ variant: "blue", code: "no_events", metric: "errors", text: "guardrail errors has no events" }],
  });
  const { page } = await open(t, "?env=dev&experiment=sales");
  await page.route("**/hoist.v1.ExperimentService/Get", (r) =>
    r.fulfill({ json: { experiment: { key: "sales", state: "RUNNING", moves: ["ship"], arms: now.metrics[0].arms, results: now } } }),
  );
  const warning = "blue is not safe to ship: guardrail errors has no events";
  await page.getByRole("heading", { name: "blue is better, but not safe to ship" }).waitFor();
  await page.getByRole("list", { name: "Checks" }).getByText(warning).waitFor();
  assert.match(await page.getByRole("row", { name: "Orders" }).innerText(), /\+1\.0 % \(−0\.2\s% to \+2\.2\s%\)/);
  assert.doesNotMatch(await page.getByRole("main").innerText(), /\+2\.1 %|p-value 0\.01/);
  await page.getByText("Statistical details").click();
  assert.match(
    await page.locator(".statistics").innerText(),
    /Decided at \d+ Jan.*estimate at the decision \+2\.1 %.*97\.5\s% confidence interval; p-value 0\.01, e-value 44/,
  );
  assert.doesNotMatch(await page.getByRole("main").innerText(), /no difference detected/);
  await page.getByRole("button", { name: "Ship blue" }).click();
  await page.getByRole("dialog").getByText(warning).waitFor();
});

test("experiment results: reachable in 2 steps, and hidden after a sample ratio mismatch", async (t) => {
  const written = {
    key: "sales",
    name: "Does blue sell more?",
    flag: "button",
    environment: "dev",
    state: "RUNNING",
    moves: ["pause", "ship", "keep"],
    arms: [
      { variant: "red", weight: 50 },
      { variant: "blue", weight: 50 },
    ],
  };
  let now = mockResults("better", "Orders +2.1 % (0.4 to 3.8)", [501, 499]);
  const { page, click, steps } = await open(t, "?env=dev");
  await page.route("**/hoist.v1.ExperimentService/List", (r) => r.fulfill({ json: { experiments: [{ ...written, results: now }] } }));
  await page.route("**/hoist.v1.ExperimentService/Get", (r) => r.fulfill({ json: { experiment: { ...written, results: now } } }));
  await click(page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Experiments" }));
  await click(page.getByRole("link", { name: "Does blue sell more?" }));
  await page.getByRole("heading", { name: "blue is better" }).waitFor();
  assert.ok(steps() <= 2);
  assert.match(
    await page.getByRole("row", { name: "Orders" }).innerText(),
    /30\s%[^]*501 users[^]*30\.6\s%[^]*499 users[^]*\+2\.1 % \(\+0\.4\s% to \+3\.8\s%\)[^]*better with blue/,
  );
  const download = page.waitForEvent("download");
  await chooseAction(page, "Save as CSV");
  assert.equal((await download).suggestedFilename(), "sales.csv");

  now = mockResults("untrusted", "users are split 60:40 instead of 50:50", [600, 400]);
  await page.getByRole("heading", { name: "Results are not reliable" }).waitFor();
  assert.equal(await page.getByRole("table").count(), 0, "numbers of a wrong split mislead");
  await page.getByRole("button", { name: "Ship blue" }).click({ force: true });
  await page.getByRole("status").getByText("The sample ratio check failed").waitFor();
  assert.equal(await page.getByRole("dialog").count(), 0);
});

test("experiment results: show notes and plot the interval over time", async (t) => {
  const now = { ...mockResults("better", "Orders", [501, 499]), notes: ["errors counts requests"] };
  const [metric] = now.metrics;
  const early = [
    metric.arms[0],
    { variant: "blue", difference: { estimate: 0.01, low: -0.05, high: 0.07, relative: true, text: "+1.0 % (-5.0 to 7.0)" } },
  ];
  metric.history = [
    { at: "2026-01-05T12:00:00Z", arms: early },
    { at: "2026-01-09T12:00:00Z", arms: metric.arms },
  ];
  const { page } = await open(t, "?env=dev");
  await page.route("**/hoist.v1.ExperimentService/Get", (r) =>
    r.fulfill({ json: { experiment: { key: "sales", state: "RUNNING", arms: metric.arms, results: now } } }),
  );
  await page.goto(`${hoist.url}/ui/?env=dev&experiment=sales`);
  await page.getByRole("list", { name: "Notes" }).getByText("errors counts requests").waitFor();
  const plots = page.getByRole("region", { name: "Over time" });
  await plots
    .getByRole("img", { name: "Orders: blue against red" })
    .locator(".u-over")
    .hover({ position: { x: 20, y: 20 } });
  await plots.getByText("+1.0 % (−5.0 % to +7.0 %)").waitFor();
});

test("ship dialog: preselects a variant only if it is proven better", async (t) => {
  const arms = colours.map(({ key }) => ({ variant: key, weight: 30 }));
  const written = {
    key: "sales",
    name: "Which sells more?",
    flag: "headline",
    environment: "dev",
    state: "RUNNING",
    moves: ["pause", "ship", "keep"],
    arms,
  };
  const openWinnerField = async (verdict) => {
    const { page } = await open(t, "?env=dev");
    const experiment = { ...written, results: { verdict, variant: "green", explanation: "Orders" } };
    await page.route("**/hoist.v1.ExperimentService/Get", (r) => r.fulfill({ json: { experiment } }));
    await page.goto(`${hoist.url}/ui/?env=dev&experiment=sales`);
    await page.getByRole("button", { name: "Ship …" }).click();
    return page.getByLabel("Winning variant");
  };
  assert.equal(await (await openWinnerField("better")).inputValue(), "green");
  const winner = await openWinnerField("worse");
  assert.equal(await winner.inputValue(), "");
  await winner.page().getByRole("button", { name: "Ship variant" }).click();
  assert.ok(await winner.evaluate((select) => select.matches(":invalid:focus")), "the browser asks for the missing choice");
});

testInEachMode("experiment draft: can be edited, started with three variants and shipped", async (_, { hoist, mode, visit }) => {
  const { page } = await visit("experiment=words");
  await page.getByRole("link", { name: "Edit" }).click();
  await typeInto(page.getByLabel("Question"), "Which headline?");
  await page.getByRole("button", { name: "Save as draft" }).click();
  await page.getByRole("heading", { name: "Which headline?" }).waitFor();
  assert.deepEqual(
    (await hoist.call("ExperimentService/Get", { environment: "dev", key: "words" })).experiment.arms.map((a) => a.weight),
    [34, 33, 33],
  );
  await page.getByRole("button", { name: "Start" }).click();
  await page
    .getByRole("dialog")
    .getByRole("button", { name: mode.label("Start") })
    .click();
  await applyRequestAndReturn(page, { mode, hoist });
  await page.getByRole("button", { name: "Ship …" }).click();
  await page.getByLabel("Winning variant").selectOption("green");
  await page.getByRole("button", { name: mode.label("Ship variant") }).click();
  await applyRequestAndReturn(page, { mode, hoist });
  await page.getByText("The experiment ended with green.").waitFor();
  assert.equal(await hoist.evaluateVariant("headline"), "green");
});

test("experiment draft: keeps its weights, and asks for a new audience if its rule was deleted", async (t) => {
  const flag = (rules) => ({ ...button, key: "price", variants: colours, rules });
  const rule = { id: "beta", if: [{ attribute: "plan", operator: "in", values: ["beta"] }], then: { variant: "red" } };
  const arms = [
    { variant: "red", weight: 90 },
    { variant: "green", weight: 5 },
    { variant: "blue", weight: 5 },
  ];
  await hoist.call("FlagService/Put", { environment: "dev", flag: flag([rule]) });
  await hoist.call("ExperimentService/Put", {
    environment: "dev",
    experiment: { key: "price", flag: "price", controls: "rule:beta", arms, metric: "returns" },
  });
  const storedExperiment = async () => (await hoist.call("ExperimentService/Get", { environment: "dev", key: "price" })).experiment;
  const { page } = await open(t, "?env=dev&compare=price&draft=price");
  const rename = async (name) => {
    await typeInto(page.getByLabel("Question"), name);
    await page.getByRole("button", { name: "Save as draft" }).click();
    await page.getByRole("heading", { name }).waitFor();
  };
  await rename("What price?");
  assert.deepEqual((await storedExperiment()).arms, arms);

  await hoist.call("FlagService/Put", { environment: "dev", flag: flag([]) });
  await page.getByRole("link", { name: "Edit" }).click();
  await page.getByRole("alert").getByText("price no longer has the rule beta").waitFor();
  assert.ok(await page.getByRole("button", { name: "Save as draft" }).isDisabled());
  assert.equal((await storedExperiment()).controls, "rule:beta");
  await page.getByLabel("Audience", { exact: true }).selectOption("All users");
  await rename("What price for all users?");
  assert.deepEqual([(await storedExperiment()).controls, (await storedExperiment()).arms], ["default", arms]);
});

test("metric editor: rejects ambiguous and invalid numbers", async (t) => {
  const { page } = await open(t, "?env=dev&at=experiments");
  await page.getByRole("button", { name: "New metric" }).click();
  await typeInto(page.getByLabel("Name, such as"), "Large orders");
  await typeInto(page.getByLabel("Event that your application reports"), "purchase");
  await page.getByLabel("Measure per user").selectOption("quantile");
  await page.getByText("Advanced").click();
  const save = async (limit, margin) => {
    await typeInto(page.getByLabel("Limit"), limit);
    await typeInto(page.getByLabel("Margin"), margin);
    await page.getByRole("button", { name: "Save", exact: true }).click();
  };
  await save("10,000", "");
  await page.getByRole("alert").getByText("Limit: “10,000” can mean two numbers.").waitFor();
  await save("10000", "little");
  await page.getByRole("alert").getByText("Margin, in percentage points: invalid number “little”.").waitFor();
  await save("10000", "0,5");
  await page.getByText("Saved: Large orders").waitFor();
  const { metrics } = await hoist.call("ExperimentService/ListMetrics", { environment: "dev" });
  const { threshold, margin } = metrics.find((m) => m.key === "large-orders");
  assert.deepEqual([threshold, margin], [10000, 0.5]);
});

test("metric editor: keeps the counters of a Prometheus metric", async (t) => {
  const prometheus = { address: hoist.url, events: "sum by (v) (errors_total)", total: "sum by (v) (requests_total)" };
  const { page } = await open(t, "?env=dev&at=experiments");
  const save = async (name) => {
    await typeInto(page.getByLabel("Name, such as"), name);
    await page.getByRole("button", { name: "Save", exact: true }).click();
    await page.getByText(`Saved: ${name}`).waitFor();
  };
  await page.getByRole("button", { name: "New metric" }).click();
  await page.getByLabel("Measure per user").selectOption("prometheus");
  await typeInto(page.getByLabel("Prometheus address"), prometheus.address);
  await typeInto(page.getByLabel("requests with the event"), prometheus.events);
  await typeInto(page.getByLabel("Counter of all requests"), prometheus.total);
  await save("Errors");
  await page.getByRole("row", { name: "In Prometheus" }).getByRole("button", { name: "Edit" }).click();
  await save("Failures");
  const { metrics } = await hoist.call("ExperimentService/ListMetrics", { environment: "dev" });
  assert.deepEqual(metrics.find((m) => m.name === "Failures").prometheus, prometheus);
});

test("experiment screen: shows a viewer no button that edits", async (t) => {
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "viewer", owner: "vera", name: "vera" });
  for (const move of ["start", "keep"]) {
    await hoist.call("ExperimentService/Move", { environment: "dev", key: "words", move });
  }
  const { page } = await open(t, "?env=dev&at=experiments", { token: secret });
  await page.getByRole("link", { name: "Which" }).waitFor();
  assert.equal(await page.getByText("Create experiment").count(), 0);
  await page.getByRole("link", { name: "Which" }).click();
  await page.getByRole("heading", { level: 1, name: "Which" }).waitFor();
  assert.equal(await page.getByRole("button", { name: "Archive" }).count(), 0);
});

test("experiment screen: shows intake and breakdown, and edits keep fields that the forms do not show", async (t) => {
  const metric = { key: "basket", event: "purchase", kind: "mean", good: "up", window: "1h", cap: 500, denominator: "order", grace: "2h" };
  const analysis = {
    plannedUsers: 5000,
    plannedEnd: true,
    minDuration: "168h0m0s",
    covariate: "spend",
    breakdown: ["country"],
    guardrails: ["returns"],
    pauseOnGuardrail: true,
  };
  const arms = [
    { variant: "red", weight: 50 },
    { variant: "blue", weight: 50 },
  ];
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...button, key: "cart" } });
  await hoist.call("ExperimentService/PutMetric", { environment: "dev", metric });
  await hoist.call("ExperimentService/Put", {
    environment: "dev",
    experiment: { key: "cart", flag: "cart", arms, metric: "basket", ...analysis },
  });
  const storedMetric = async () =>
    (await hoist.call("ExperimentService/ListMetrics", { environment: "dev" })).metrics.find((m) => m.key === "basket");
  const before = await storedMetric();
  const { page } = await open(t, "?env=dev&at=experiments");
  await page.getByRole("button", { name: "Edit basket" }).click();
  await typeInto(page.getByLabel("Name, such as"), "Basket size");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByText("Saved: Basket size").waitFor();
  assert.deepEqual(await storedMetric(), { ...before, name: "Basket size" });

  await page.goto(`${hoist.url}/ui/?env=dev&compare=cart&draft=cart`);
  await typeInto(page.getByLabel("Question"), "Larger baskets?");
  await page.getByRole("button", { name: "Save as draft" }).click();
  await page.getByRole("heading", { name: "Larger baskets?" }).waitFor();
  const { experiment } = await hoist.call("ExperimentService/Get", { environment: "dev", key: "cart" });
  assert.deepEqual(Object.fromEntries(Object.keys(analysis).map((field) => [field, experiment[field]])), analysis);

  const now = { ...mockResults("better", "Orders", [501, 499]), notes: ["only 50 % of users are counted"] };
  now.intake = {
    exposed: [5012, 4988],
    twoVariants: 3,
    metrics: [{ metric: "orders", unmatched: 12 }],
    rejected: [
      { reason: "unknown_event", events: 431, event: "Purchased", nearest: "purchase" },
      { reason: "wrong_variant", events: 2 },
    ],
  };
  const [orders] = now.metrics;
  Object.assign(orders.arms[1].difference, { final: true, varianceReduction: 0.36 });
  orders.breakdown = [
    { attribute: "country", value: "<b>DE", arms: orders.arms },
    { attribute: "country", other: true, arms: orders.arms },
    { attribute: "country", arms: orders.arms },
  ];
  const reason = 'guardrail "returns" is significantly worse with "blue"';
  await page.route("**/hoist.v1.ExperimentService/Get", (r) =>
    r.fulfill({ json: { experiment: { ...experiment, state: "PAUSED", reason, results: now } } }),
  );
  await page.reload();
  assert.match(
    await page.getByRole("region", { name: "Incoming events" }).innerText(),
    /red 5,012, blue 4,988[^]*two variants: 3[^]*0 matched, 12 without an exposure[^]*431 rejected as unknown_event: “Purchased” is nearest to “purchase”[^]*2 rejected as wrong_variant/,
  );
  assert.match(
    await page.getByRole("region", { name: "Breakdown (exploratory)" }).innerText(),
    /country: <b>DE[^]*\+2\.1 %[^]*\(other values\)[^]*\(missing\)/,
  );
  await page.getByText("Statistical details").click();
  assert.match(
    await page.getByRole("main").innerText(),
    /Paused: guardrail "returns"[^]*only 50 % of users[^]*final test[^]*variance reduced by 36\s%/,
  );
});
