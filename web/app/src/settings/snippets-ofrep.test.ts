import assert from "node:assert/strict";
import { test } from "node:test";
import { ofrepPlatforms } from "./snippets-ofrep";

const codeOf = (name: string, type: string) =>
  ofrepPlatforms.find((sdk) => sdk.name === name)?.code({ url: "http://hoist.test", key: "k", flag: "f", type, application: "shop" }) ?? "";

test("ofrepPlatforms: PHP and iOS read a number with both getters", () => {
  assert.match(codeOf("php", "number"), /getIntegerDetails[^]*getFloatValue/);
  assert.match(codeOf("ios", "number"), /Int64\(0\)[^]*Double\(whole\)/);
  assert.doesNotMatch(codeOf("php", "boolean") + codeOf("ios", "boolean"), /whole/);
});
