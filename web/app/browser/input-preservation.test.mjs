// The UI neither loses nor alters input: every text field, and what is saved from it.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { after, before, test } from "node:test";
import { addKeyRule, addMetric, addSegmentKeys, browser, startDevServer, visit, waitForMerge } from "./harness.mjs";
import { pasteInto, waitForPolls, typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const boolean = {
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "off" },
};
const countryClause = (...values) => ({ attribute: "country", operator: "in", values });
const germanRule = (...values) => ({ id: "german", if: [countryClause(...values)], then: { variant: "on" } });
const oddKeys = ["cn=ann,ou=sales", "Acme, Inc.", " padded ", "tab\there", "two\nlines"];
const definitions = {
  segments: [
    { key: "partners", include: oddKeys, exclude: ["Globex, Ltd."] },
    ...["fields", "shared", "rejected", "slow"].map((key) => ({ key, rules: [{ if: [countryClause("DE")] }] })),
  ],
  flags: [
    ...["check", "checkout", "guarded", "earlier", "attribute", "slow"].map((key) => ({ ...boolean, key })),
    ...["fields", "shared", "contested"].map((key) => ({ ...boolean, key, rules: [germanRule("DE", "AT")] })),
    {
      key: "layout",
      type: "object",
      enabled: true,
      tags: ["a, b"],
      variants: [{ key: "a", value: { shop: 1 } }],
      default: { variant: "a" },
    },
    { key: "footer", kind: "config", type: "string", value: "one\r\ntwo" },
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
  const metrics = [
    {
      name: "errors",
      interval: "1h",
      failureCondition: "result[0] > 0.05",
      prometheus: { address: hoist.url, query: 'errors{variant="{{args.cohort}}"}' },
    },
  ];
  const plan = {
    name: "earlier",
    flag: "earlier",
    target: { variant: "on" },
    steps: [{ setWeight: 5 }, { hold: "1h" }],
    analysis: { background: { startingStep: 1, metrics } },
  };
  await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(plan) });
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(definitions);
const open = async (t, address, options) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, options)).page;
const button = (page, name) => page.getByRole("button", { name, exact: true });
const storedFlag = async (key) => (await hoist.call("FlagService/Get", { environment: "dev", key })).state.flag;
const storedSegment = async (key, server = hoist) => (await server.call("SegmentService/Get", { environment: "dev", key })).state.segment;

async function save(page, key) {
  await button(page, "Save").click();
  await page.getByText(`Saved: ${key}`).waitFor();
}

test("text fields: every field of every screen keeps its text and focus across refreshes", async (t) => {
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "pia" });
  const { receipt } = await hoist.call(
    "FlagService/Put",
    {
      environment: "production",
      flag: { ...boolean, key: "proposed" },
      write: { changeTitle: "Proposed" },
    },
    secret,
  );
  const { receipt: newSegment } = await hoist.call(
    "SegmentService/Put",
    { segment: { key: "proposed" }, write: { changeTitle: "New" } },
    secret,
  );
  const { promotion } = await hoist.call("PromotionService/Create", {
    sourceEnvironment: "dev",
    targetEnvironment: "staging",
    promotionType: "PATTERN",
    keyPatterns: ["check*"],
    validate: true,
  });
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...boolean, key: "held" } });
  const held = { name: "held", flag: "held", target: { variant: "on" }, steps: [{ setWeight: 5 }, { hold: {} }], analysis: "none" };
  const { rollout } = await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(held) });
  const page = await open(t, "");
  const choose = (label, option) => () => page.getByLabel(label).selectOption(option);
  const openAdvanced = () => page.getByText("Advanced", { exact: true }).click();
  const openOptions = () => page.getByText("Options", { exact: true }).click();
  // Each form has the files that render its fields, its address, the buttons and steps that reveal it, its number of text fields, and
  // the element that contains them if that is not main.
  const forms = [
    ["flags search", "", [], 2, "body"],
    ["clients", "at=clients", [], 1],
    ["connect connect-key", "connect=check", [], 3],
    ["flag-bulk", "", [() => page.getByRole("checkbox", { name: "Select checkout" }).first().check(), "Edit tags"], 1, "dialog"],
    ["flag-bulk", "", [() => page.getByRole("checkbox", { name: "Select checkout" }).first().check(), "Change owner"], 2, "dialog"],
    ["dialog fields new-flag", "", ["New flag", choose("Type", "JSON"), openAdvanced], 9, "dialog"],
    [
      "rule-editor clause-editor split-editor chips draft-bar try",
      "flag=fields",
      ["Add targets", "Edit rule 1", openAdvanced, "And …", "Edit the percentages for all other users"],
      12,
    ],
    ["value-dialogs", "flag=layout&tab=variants", ["Add a variant"], 2, "dialog"],
    ["prerequisites", "flag=layout", ["Add a prerequisite"], 1, "dialog"],
    ["flag-removal", "flag=layout&tab=settings", ["Archive"], 1, "dialog"],
    ["flag-settings flag-details", "flag=layout&tab=settings", [], 4],
    ["segment segment-members", "at=segments&segment=fields", [], 2],
    ["segment-keys segment-end-date", "at=segments&segment=fields", ["Add or remove keys"], 1, "dialog"],
    ["segments", "at=segments", [], 1],
    ["compare experiment-variants experiment-planner", "compare=", [openAdvanced, "Sample size calculator"], 15],
    ["segment-dialogs", "at=segments", ["New segment", openAdvanced], 5, "dialog"],
    [
      "start-steps start-metrics start-metric-fields start-submit",
      "start=check",
      [() => page.getByLabel("Gradual").check(), "Change the steps", () => addMetric(page, "Prometheus"), openOptions],
      21,
    ],
    ["start", "start=footer", [openOptions], 4],
    ["abort-to", `rollout=${rollout.id}`, ["Abort"], 2, "dialog"],
    ["start-flag", "start=", [], 1],
    ["template-editor", "template=", [], 4],
    ["metric-editor", "at=experiments", ["New metric", choose("Measure per user", "quantile"), openAdvanced], 6, "dialog"],
    ["metric-editor", "at=experiments", ["New metric", choose("Measure per user", "prometheus"), openAdvanced], 5, "dialog"],
    ["review-actions", `review=${receipt.changeId}`, [], 1],
    ["new-item edited-request", `review=${newSegment.changeId}`, ["More actions", "Edit"], 3, "dialog"],
    ["promotion-edit", `review=${promotion.id}`, ["Edit"], 4, "dialog"],
    ["promotions promote", "at=pipeline", [], 2],
    ["activity time-field", "at=activity&view=events", [choose("Range", "custom")], 6],
    ["activity-user", "at=activity&user=", [], 2, "main form"],
    ["try try-results", "at=try", [() => typeInto(page.getByLabel("Targeting key"), "u")], 3],
    ["policy-form", "at=settings", ["Edit the policy of dev", "Add group"], 6, "dialog"],
    ["environment-dialogs", "at=settings", ["New environment"], 2, "dialog"],
    ["freeze", "at=settings", ["Freeze dev", () => page.getByText("Duration and extent").click(), choose("Covers", "flag")], 3, "dialog"],
    ["budget", "at=settings&environment=dev", ["Set budget"], 6, "dialog"],
    ["members tokens", "at=settings&section=members", ["Add member"], 5, "dialog"],
    ["keys", "at=keys", ["New SDK key"], 4, "dialog"],
    ["integration-form", "at=settings&section=integrations", ["Add integration"], 6, "dialog"],
  ];
  const textFields = ":is(textarea, .cm-content, input:not([type=checkbox], [type=radio], [type=range])):visible";
  // The default text has a space that trimming would drop, and a dot that number formatting would drop, at the halfway refresh.
  const samples = { number: "10", date: "2040-12-31" };
  for (const [files, address, steps, count, scope = "main"] of forms) {
    await page.evaluate(`history.pushState(null, "", "?env=dev&${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
    for (const step of steps) {
      await (typeof step === "string" ? button(page, step).click() : step());
    }
    const fields = page.locator(scope).locator(textFields);
    await fields.nth(count - 1).waitFor();
    assert.equal(await fields.count(), count, files);
    for (const field of await fields.all()) {
      await typeInto(field, samples[await field.getAttribute("type")] ?? "1. x0");
    }
    if (scope === "dialog") {
      await button(page, "Cancel").click();
    }
  }
  await button(page, "Sign out").click();
  await typeInto(page.getByLabel("Token", { exact: true }), "1. x0");

  const typedInPlanningTests = ["date-time", "rule-list", "flag-duplicate"];
  const covered = new Set(["sign-in", ...typedInPlanningTests, ...forms.flatMap(([files]) => files.split(" "))]);
  const hasTextField = /<(textarea|TextField|ListField|input(?!\s+type="(checkbox|radio)"))\b/;
  const missing = readdirSync("src", { recursive: true })
    .filter((file) => file.endsWith(".tsx") && !covered.has(basename(file, ".tsx")))
    .filter((file) => hasTextField.test(readFileSync(`src/${file}`, "utf8")));
  assert.deepEqual(missing, [], "add the text fields of these files to this test");
});

testInEachMode(
  "rule editor: saves the typed attribute while the field still has the focus",
  async (t, { hoist, open, waitUntilApplied }) => {
    const page = await open("flag=attribute");
    await button(page, "Add a rule").click();
    await typeInto(page.getByLabel("Add to Values"), "pro");
    await typeInto(page.getByLabel("Attribute", { exact: true }), "subscription_plan");
    await page.keyboard.press("Enter");
    await waitUntilApplied(page, "Saved: attribute");
    assert.equal(await hoist.evaluateVariant("attribute", { subscription_plan: "pro" }), "on");

    await t.test("Discard resets a typed percentage", async () => {
      await page.getByRole("button", { name: "Edit the percentages" }).click();
      await typeInto(page.getByLabel("Percentage of on"), "0.0004");
      await page.getByRole("alert").getByText("at most three decimals").waitFor();
      await button(page, "Discard").click();
      assert.equal(await page.getByLabel("Percentage of on").inputValue(), "0");
    });
  },
);

test("save: keeps edits that are made while the request is in flight", async (t) => {
  const page = await open(t, "flag=slow");
  /** saveWhile holds the request back until edit has run. */
  const saveWhile = async (edit) => {
    let release;
    const edited = new Promise((resolve) => (release = resolve));
    await page.route(/Service\/Put$/, (route) => edited.then(() => route.continue())); // a dry run may come before the save
    await button(page, "Save").click();
    await edit();
    release();
    await page.getByText("Saved: slow").waitFor();
  };
  await addKeyRule(page);
  await typeInto(page.getByLabel("Add to Values"), "ann");
  await saveWhile(() => typeInto(page.getByLabel("Add to Values"), "bob"));
  await save(page, "slow");
  assert.deepEqual(
    (await storedFlag("slow")).rules.map((r) => [r.id, r.if[0].values]),
    [["ann", ["ann", "bob"]]],
  );

  await page.goto(`${hoist.url}/ui/?env=dev&at=segments&segment=slow`);
  await addSegmentKeys(page, "ann");
  await saveWhile(() => addSegmentKeys(page, "bob", "Excluded keys"));
  await save(page, "slow");
  const { include, exclude } = await storedSegment("slow");
  assert.deepEqual([include, exclude], [["ann"], ["bob"]]);
});

test("rollout form: a limit keeps the focus when the first dry run returns", async (t) => {
  const page = await open(t, "");
  let release;
  const focused = new Promise((resolve) => (release = resolve));
  await page.route(/RolloutService\/Start$/, (route) => focused.then(() => route.continue()));
  await page.goto(`${hoist.url}/ui/?env=dev&start=check`);
  await page.getByLabel("Limit of errors").press("End");
  release();
  await page.getByText("Request health needs").waitFor();
  await page.keyboard.press("7");
  assert.equal(await page.getByLabel("Limit of errors").inputValue(), "0.057");
});

test("experiment form: typing past another flag's key keeps the other fields", async (t) => {
  const page = await open(t, "compare=");
  await typeInto(page.getByLabel("Question"), "Why?");
  await typeInto(page.getByLabel("Flag", { exact: true }), "checkout");
  assert.equal(await page.getByLabel("Question").inputValue(), "Why?");
  await page.keyboard.press("2");
  await page.locator("#missing", { hasText: "Choose a flag." }).waitFor();
});

testInEachMode("merge: two edits of one list are both kept", async (t, { hoist, mode, open, storedFlag, save, writeAsColleague }) => {
  const page = await open("flag=shared");
  await button(page, "Edit rule 1").click();
  await typeInto(page.getByLabel("Add to Values"), "LU");
  await writeAsColleague("FlagService/Put", { flag: { ...boolean, key: "shared", rules: [germanRule("DE", "AT", "LI")] } });
  await waitForPolls(page);
  await waitForMerge(page);
  await save(page, "shared");
  assert.deepEqual((await storedFlag("shared")).rules, [germanRule("DE", "AT", "LI", "LU")]);

  await t.test("in a segment", async () => {
    await page.goto(`${hoist.url}/ui/?env=dev&at=segments&segment=shared`);
    await typeInto(page.getByLabel("Add to Values"), "LU");
    await writeAsColleague("SegmentService/Put", { segment: { key: "shared", rules: [{ if: [countryClause("DE", "LI")] }] } });
    await button(page, mode.label("Save")).click();
    await waitForMerge(page);
    await save(page, "shared");
    assert.deepEqual((await storedSegment("shared", hoist)).rules, [{ if: [countryClause("DE", "LI", "LU")] }]);
  });
});

testInEachMode("merge: two first targets become one list", async (_, { open, storedFlag, save, writeAsColleague }) => {
  const targets = (...values) => [
    { id: "targets-on", if: [{ attribute: "targetingKey", operator: "in", values }], then: { variant: "on" } },
  ];
  await writeAsColleague("FlagService/Put", { flag: { ...boolean, key: "pilot" } });
  const page = await open("flag=pilot");
  await button(page, "Add targets").click();
  await typeInto(page.getByLabel("Add to Targets of on"), "acme");
  await writeAsColleague("FlagService/Put", { flag: { ...boolean, key: "pilot", rules: targets("globex") } });
  await waitForPolls(page);
  await waitForMerge(page);
  await save(page, "pilot");
  assert.deepEqual((await storedFlag("pilot")).rules, targets("globex", "acme"));
});

testInEachMode("merge: contradicting edits show both values and need a choice", async (_, { open, storedFlag, save, writeAsColleague }) => {
  const page = await open("flag=contested");
  await button(page, "Edit rule 1").click();
  // Its chip wraps the line, which must not swallow the next click.
  await typeInto(page.getByLabel("Add to Values"), "Grand-Duchy-of-Luxembourg");
  await page.getByRole("button", { name: "Edit the percentages" }).click();
  await typeInto(page.getByLabel("Percentage of on"), "10");
  const rules = [{ ...germanRule(), if: [{ ...countryClause("DE", "AT"), negate: true }] }];
  await writeAsColleague("FlagService/Put", { flag: { ...boolean, key: "contested", rules, default: { variant: "on" } } });
  await waitForPolls(page);
  await page.getByRole("group", { name: "Default" }).getByLabel("Saved: on").check();
  await button(page, "Merge").press("Enter");
  await page.getByText("Choose a version for each conflict.").waitFor();
  await page.getByLabel("Saved: country is none of AT DE").waitFor();
  await page.getByLabel("Yours: country is one of AT DE Grand-Duchy-of-Luxembourg").check();
  await button(page, "Merge").click();
  await button(page, "Merge").waitFor({ state: "detached" });
  assert.equal(await page.getByLabel("Percentage of on").inputValue(), "100");
  await save(page, "contested");
  const flag = await storedFlag("contested");
  assert.deepEqual([flag.rules, flag.default], [[germanRule("DE", "AT", "Grand-Duchy-of-Luxembourg")], { variant: "on" }]);
});

testInEachMode("lists: a line is one item, and untouched lines are saved unchanged", async (t, { hoist, open, storedFlag, save }) => {
  const page = await open("at=segments&segment=partners");
  const row = '"00123";ann@shop.example;free';
  await addSegmentKeys(page, "user-9");
  await button(page, "Add or remove keys").click();
  await page.getByRole("dialog").getByLabel("List").selectOption("Excluded keys");
  await pasteInto(page.getByLabel("Keys, one per line"), row);
  await page.getByText(`1 key with separators or quotes, used exactly as written: ${row}`).waitFor();
  assert.equal(await page.getByText("separators or quotes").count(), 1, "stored keys get no warning");
  await button(page, "Add keys").click();
  await page.getByRole("link", { name: "Flags" }).click(); // the draft outlives the screen
  await page.goBack();
  await save(page, "partners");
  const { include, exclude } = await storedSegment("partners", hoist);
  assert.deepEqual([include.sort(), exclude.sort()], [[...oddKeys, "user-9"].sort(), [row, "Globex, Ltd."]]);

  await t.test("tags", async () => {
    await page.goto(`${hoist.url}/ui/?env=dev&flag=layout&tab=settings`);
    await typeInto(page.getByLabel("Add to Tags"), "c");
    await save(page, "layout");
    assert.deepEqual((await storedFlag("layout")).tags, ["a, b", "c"]);
  });

  await t.test("a string with carriage returns", async () => {
    await page.goto(`${hoist.url}/ui/?env=dev&flag=footer`);
    await button(page, "Edit the value").click();
    const field = page.getByRole("dialog").getByRole("textbox");
    await typeInto(field, (await field.inputValue()).replace("two", "2"));
    await button(page, "Done").click();
    await save(page, "footer");
    assert.equal((await storedFlag("footer")).value, "one\r\n2");
  });
});

test("save: every rejection is shown", async (t) => {
  const page = await open(t, "flag=layout&tab=variants", { viewport: { width: 375, height: 720 } });
  const waitForAlert = (scope, text) => page.locator(scope).getByRole("alert").getByText(text).waitFor();

  await t.test("a variant's key and value, before the dialog closes", async () => {
    await button(page, "Add a variant").click();
    for (const [key, value, error] of [
      ["Variant B", "{}", "Invalid key “Variant B”"],
      ["b", '{"id":9007199254740993}', "9007199254740993 is too large"],
    ]) {
      await typeInto(page.getByLabel("Key", { exact: true }), key);
      await typeInto(page.getByLabel("Value", { exact: true }), value);
      await button(page, "Done").click();
      await waitForAlert("dialog", error);
    }
  });

  await t.test("a variant that the server rejects in a dry run", async () => {
    await typeInto(page.getByLabel("Value", { exact: true }), "1");
    await button(page, "Done").click();
    await waitForAlert("dialog", "not of the flag's type");
    await button(page, "Cancel").click();
  });

  await t.test("an owner, but not a long comment", async () => {
    await page.getByRole("navigation", { name: "Flag" }).getByRole("link", { name: "Settings" }).click();
    await pasteInto(page.getByLabel("Owner", { exact: true }), "a\u202eb");
    await page.keyboard.press("Enter");
    await waitForPolls(page);
    await waitForAlert(".draft-bar", /^Owner: /);
    const box = await page.locator(".draft-bar").getByRole("alert").boundingBox();
    assert.ok(box.y >= 0 && box.y + box.height < 720, "the error is on the screen");
    await page.setViewportSize({ width: 1440, height: 900 });
    await typeInto(page.getByRole("textbox", { name: "Owner", exact: true }), "ab");
    await pasteInto(page.getByLabel("Reason for the change"), "x".repeat(600));
    await button(page, "Save").click();
    await page.getByText("Saved: ").first().waitFor(); // a long comment is shortened, not rejected
  });

  await t.test("a segment's clause and list", async () => {
    await page.goto(`${hoist.url}/ui/?env=dev&at=segments&segment=rejected`);
    await page.getByLabel("Operator", { exact: true }).selectOption("is in CIDR range");
    await addSegmentKeys(page, "u");
    await addSegmentKeys(page, "u", "Excluded keys");
    await button(page, "Save").click();
    await waitForAlert(".rule", "DE");
    await page.getByText("0 keys included, 1 excluded").waitFor(); // a key is never in both lists
    await waitForAlert(".draft-bar", "Rule 1, clause 1, value 1: ");
    await button(page, "Discard").click();
  });

  await t.test("a rollout plan and an experiment", async () => {
    await page.goto(`${hoist.url}/ui/?env=dev&start=check`);
    await addMetric(page, "Prometheus");
    for (const [label, text] of Object.entries({ Name: "e", "Prometheus address": "?", Query: "{{args.cohort}}", Limit: "1" })) {
      await typeInto(page.getByLabel(label, { exact: true }), text);
    }
    await button(page, "Start now").click();
    await waitForAlert("aside", /address/);
    await hoist.call("ExperimentService/PutMetric", {
      environment: "dev",
      metric: { key: "orders", kind: "rate", event: "order", good: "up", window: "1h" },
    });
    await page.goto(`${hoist.url}/ui/?env=dev&compare=check`);
    await pasteInto(page.getByLabel("Question"), "x".repeat(600));
    await button(page, "Review and start").click();
    await waitForAlert("aside", /^Name: /);
  });
});
