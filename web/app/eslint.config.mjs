// The recommended type-checked rules for TypeScript. `make web` runs them.
import js from "@eslint/js";
import globals from "globals";
import ts from "typescript-eslint";

const features = ["activity", "experiments", "flags", "frame", "reviews", "rollouts", "segments", "settings"];

export default ts.config(
  { ignores: ["src/api/**", "node_modules/**"] },
  js.configs.recommended,
  {
    files: ["**/*.ts", "**/*.tsx"],
    extends: [ts.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      "@typescript-eslint/no-misused-promises": ["error", { checksVoidReturn: false }], // event handlers may be async
      "@typescript-eslint/no-floating-promises": [
        "error",
        { allowForKnownSafeCalls: [{ from: "package", name: "test", package: "node:test" }] },
      ],
      "@typescript-eslint/no-unused-vars": ["error", { ignoreRestSiblings: true }],
      "no-restricted-syntax": [
        "error",
        {
          selector:
            "JSXOpeningElement[name.name=/^(input|textarea)$/]:not(:has(JSXAttribute[name.name='type'][value.value=/^(checkbox|radio)$/])) > JSXAttribute[name.name='onChange']",
          message: "Use onInput: onChange fires on blur, and the next refresh would overwrite the typed text.",
        },
        {
          selector: "JSXAttribute[name.name='maxLength']",
          message: "maxLength silently truncates pasted text. Show the server's error instead.",
        },
        {
          selector:
            "Identifier[name='sendWrite'], Property[key.name='changeTitle'], Property[key.name='write'] Property[key.name='changeId']",
          message: "Use write from write.ts, which decides whether a write is proposed.",
        },
      ],
    },
  },
  { files: ["src/server/api.ts", "src/server/write.ts", "src/server/api.test.ts"], rules: { "no-restricted-syntax": "off" } },
  {
    files: ["src/{parts,server,shared}/**"],
    ignores: ["**/*.test.ts"],
    rules: {
      "no-restricted-imports": [
        "error",
        {
          patterns: [
            {
              regex: `^\\.\\./(${features.join("|")})/`,
              message: "Shared code and the API layer import no feature. Move what they need to shared or parts.",
            },
          ],
        },
      ],
    },
  },
  { files: ["**/*.mjs"], languageOptions: { globals: globals.node } },
  {
    files: ["browser/*.test.mjs"],
    rules: {
      "no-restricted-syntax": [
        "error",
        {
          selector: "CallExpression > MemberExpression[property.name=/^(fill|type|pressSequentially)$/]",
          message: "Use typeInto or pasteInto from typing.mjs.",
        },
      ],
    },
  },
);
