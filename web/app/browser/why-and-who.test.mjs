// The answers to "why?" and "who?": schema errors, explanations, a flag's history and the audit filter.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";
import { pasteInto, typeInto } from "./typing.mjs";

const fields = Object.fromEntries(Array.from({ length: 60 }, (_, i) => [`field${String(i).padStart(2, "0")}`, i]));
const definitions = {
  segments: [{ key: "beta-mail", by: "email", include: ["ann@shop.example"], exclude: ["bob@shop.example"] }],
  flags: [
    {
      key: "checkout",
      type: "boolean",
      enabled: true,
      variants: [
        { key: "on", value: true },
        { key: "off", value: false },
      ],
      off: "off",
      default: { variant: "off" },
      rules: [{ id: "beta", if: [{ operator: "segment", values: ["beta-mail"] }], then: { variant: "on" } }],
    },
    { key: "cart", kind: "config", type: "object", value: fields, schema: { additionalProperties: { type: "integer" } } },
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, address)).page;

test("schema: an error names each field, and the editor scrolls to the first", async (t) => {
  const page = await open(t, "?env=dev&flag=cart");
  await page.getByRole("button", { name: /^Edit the value/ }).click();
  const dialog = page.getByRole("dialog");
  await pasteInto(dialog.getByLabel("Value", { exact: true }), JSON.stringify({ ...fields, field02: "two", field03: true }, null, 2));
  await dialog.getByRole("button", { name: "Done" }).click();
  const error = dialog.getByRole("alert");
  await error.getByText("field02").waitFor();
  assert.equal(await error.innerText(), "field02: got string, want integer\nfield03: got boolean, want integer");
  await page.waitForFunction(
    (line) => {
      const [own, visible] = [line.getBoundingClientRect(), line.closest(".cm-scroller").getBoundingClientRect()];
      return own.top >= visible.top && own.bottom <= visible.bottom;
    },
    await dialog.locator("[data-problem]").first().elementHandle(),
  );
});

test("explanation: names the attribute that a segment compares, and an exclusion", async (t) => {
  const page = await open(t, "?env=dev&flag=checkout");
  await typeInto(page.getByLabel("Targeting key"), "u");
  await typeInto(page.getByLabel("email"), "eve@shop.example");
  await page.getByText('Does not match: email "eve@shop.example" is not listed in segment beta-mail').waitFor();
  await typeInto(page.getByLabel("email"), "bob@shop.example");
  await page.getByText('Does not match: email "bob@shop.example" is excluded from segment beta-mail').waitFor();
});

test("history: lists the edits of a flag's segment", async (t) => {
  const segment = { ...definitions.segments[0], include: ["ann@shop.example", "cy@shop.example"] };
  await hoist.call("SegmentService/Put", { environment: "dev", segment });
  const page = await open(t, "?env=dev&flag=checkout&tab=history");
  const newest = page.getByRole("region", { name: "History" }).getByRole("listitem").first();
  await newest.getByText(/^Segment beta-mail: .*cy@shop.example/).waitFor();
  await newest.getByRole("link", { name: "View segment" }).click();
  await page.getByRole("heading", { name: "beta-mail", level: 1 }).waitFor();
});

test("pending requests: a flag's screen loads only the requests that write it", async (t) => {
  const propose = (key) =>
    hoist.call("FlagService/Put", {
      environment: "dev",
      flag: { ...definitions.flags[0], key, default: { variant: "on" } },
      write: { changeTitle: `Release ${key}` },
    });
  for (const key of ["other-1", "other-2", "checkout"]) {
    await propose(key);
  }
  const page = await open(t, "?env=dev");
  const loaded = new Set();
  page.on("request", (request) => request.url().endsWith("ChangeService/Get") && loaded.add(request.postDataJSON().id));
  await page.getByRole("link", { name: "checkout" }).first().click();
  await page.getByRole("list", { name: "Pending change requests" }).getByText("Release checkout").waitFor();
  assert.equal(loaded.size, 1);
});
