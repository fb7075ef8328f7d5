// Lists that are edited as text, one item per line.

/** formatLine shows an item as it is. An item with a line break is shown as a JSON string, so that it takes one line. */
const formatLine = (item: string): string => (/[\r\n]/.test(item) ? JSON.stringify(item) : item);

export const formatLines = (items: string[]): string => items.map(formatLine).join("\n");

/** parseLines returns one item per line. A line that shows a stored item yields exactly that item; other lines are trimmed. */
export function parseLines(text: string, stored: string[]): string[] {
  const byLine = new Map<string, string[]>();
  for (const item of stored) {
    const line = formatLine(item);
    byLine.set(line, [...(byLine.get(line) ?? []), item]);
  }
  return [...new Set(text.split("\n").flatMap((line) => byLine.get(line) ?? [line.trim()]))].filter(Boolean);
}

/** tableRows returns the new items that look like rows of a table: they contain a column separator or are quoted. */
export function tableRows(items: string[], stored: string[]): string[] {
  const known = new Set(stored);
  return items.filter((item) => !known.has(item) && /[,;\t]|^["']|["']$/.test(item));
}
