// Scope matching, as the server does it. The UI uses it only for hints.

/** The part of a flag or segment that scopes select by. */
export interface Owned {
  key?: string;
  owner?: string;
}

/** matchesPattern reports whether key matches a pattern in which * stands for any characters. */
function matchesPattern(pattern: string, key: string): boolean {
  const [first = "", ...parts] = pattern.split("*");
  const last = parts.pop();
  if (last === undefined) {
    return key === first;
  }
  let position = first.length;
  for (const part of parts) {
    const found = key.indexOf(part, position);
    if (found < 0) {
      return false;
    }
    position = found + part.length;
  }
  return key.startsWith(first) && key.slice(position).endsWith(last);
}

/** inScope reports whether any term matches the item. An empty scope is unrestricted. */
export function inScope(scope: string[] | undefined, { key = "", owner }: Owned): boolean {
  return (
    !scope?.length ||
    scope.some((term) =>
      term.startsWith("key:") ? matchesPattern(term.slice("key:".length), key) : Boolean(owner) && term === `owner:${owner}`,
    )
  );
}
