// Syntax highlighting. One set of rules covers the short snippets of all SDKs, shell commands and JSON.
import { parse, type ParsedToken, type ParseOptions } from "sugar-high/core";
import { keywords as go } from "sugar-high/lang/go";
import { keywords as java } from "sugar-high/lang/java";
import { keywords as python } from "sugar-high/lang/python";

const syntax: ParseOptions = {
  keywords: new Set([...go, ...java, ...python, "let", "function", "true", "false", "null"]),
  quotedKeys: true,
  // A comment begins a line or follows white space, unlike the slashes and the fragment of a URL.
  onCommentStart: (character, next, index, code) => /^(\/\/|# )$/.test(character + next) && !code[index - 1]?.trim(),
  onCommentEnd: (_, character) => character === "\n",
};

/** isColoured leaves out properties without quotes, because the parts of a host name would count too. */
const isColoured = ({ type, value }: ParsedToken) =>
  /^(keyword|string|class|comment)$/.test(type) || (type === "property" && value.includes('"'));

export const Highlighted = ({ code }: { code: string }) => (
  <>
    {parse(code, syntax).lines.map(({ tokens }, i) => [
      i > 0 && "\n",
      tokens.map((token) => (isColoured(token) ? <span class={`token-${token.type}`}>{token.value}</span> : token.value)),
    ])}
  </>
);
