// Finds the part of a JSON text that a problem is about.
import { jsonLanguage } from "@codemirror/lang-json";

export interface JsonProblem {
  /** A JSON pointer into the value. It is undefined if the text cannot be parsed. */
  pointer?: string;
  message: string;
}

type SyntaxNode = ReturnType<typeof jsonLanguage.parser.parse>["topNode"];

function childOf(text: string, parent: SyntaxNode, name: string): SyntaxNode | null | undefined {
  if (parent.name === "Object") {
    const isNamed = ({ firstChild: key }: SyntaxNode) => key && JSON.parse(text.slice(key.from, key.to)) === name;
    return parent.getChildren("Property").find(isNamed)?.lastChild;
  }
  const items = [];
  for (let child = parent.firstChild; child; child = child.nextSibling) {
    if (/^\w/.test(child.name)) {
      items.push(child);
    }
  }
  return items[Number(name)];
}

/** locateProblem returns the range of the first syntax error, or of the value at the pointer. An object or array has only its bracket. */
export function locateProblem(text: string, { pointer }: JsonProblem): { from: number; to: number } {
  const tree = jsonLanguage.parser.parse(text);
  for (const cursor = tree.cursor(); cursor.next();) {
    if (cursor.type.isError) {
      return { from: cursor.from, to: cursor.to };
    }
  }
  let node = tree.topNode.firstChild ?? tree.topNode;
  for (const name of pointer?.split("/").slice(1) ?? []) {
    const child = childOf(text, node, name.replaceAll("~1", "/").replaceAll("~0", "~"));
    if (!child) {
      break;
    }
    node = child;
  }
  const { from, to } = node.firstChild ?? node;
  return { from, to };
}
