// Imported flags are shown as sentences, and an edit changes only the edited fields.
import assert from "node:assert/strict";
import { typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const conditions = (countries) => [
  {
    operator: "any",
    clauses: [
      { attribute: "country", operator: "in", values: countries, scalar: true },
      { attribute: "orders", operator: "gt", values: [2], as: "size" },
    ],
  },
  { attribute: "zip", operator: "in", values: ["10115"], negate: true, ifMissing: true },
];
const then = {
  split: {
    weights: [
      { variant: "on", weight: 10_000 },
      { variant: "", weight: 90_000 },
    ],
  },
};
const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = {
  key: "checkout",
  type: "boolean",
  enabled: true,
  variants,
  off: "off",
  rules: [{ id: "some", if: conditions(["DE"]), then }],
  default: { variant: "off" },
};

const testInEachMode = createWriteTest({ flags: [flag] });

testInEachMode(
  "imported flag: clause groups, clause options and fall-through weights survive an edit",
  async (_, { open, save, storedFlag }) => {
    const page = await open("flag=checkout");
    await page.getByText("If (country is DE or the number of orders is more than 2) and zip is not 10115 (or is missing)").waitFor();
    await page.getByRole("img", { name: /the result of the next rule 90/ }).waitFor();

    await page.getByRole("button", { name: /^(Change|Edit) rule 1/ }).click();
    await typeInto(page.getByLabel("Add to Values of country"), "AT");
    await typeInto(page.getByLabel("Percentage of on"), "25");
    await save(page, "checkout");
    const [rule] = (await storedFlag("checkout")).rules;
    assert.deepEqual(rule.if, conditions(["DE", "AT"]));
    assert.deepEqual(rule.then.split.weights, [{ variant: "on", weight: 25_000 }, { weight: 75_000 }]);
  },
);
