// Long lists. A list renders only its first page, and always has a button that leads to the rest.
import { useState } from "preact/hooks";

/** usePageLimit returns the number of items to render, and a function that raises it. A new subject returns to the first page. */
export function usePageLimit(pageSize: number, subject = ""): [limit: number, raise: () => void] {
  const [raised, setRaised] = useState({ subject, limit: pageSize });
  const limit = raised.subject === subject ? raised.limit : pageSize;
  return [limit, () => setRaised({ subject, limit: limit * 4 })];
}

export const showMoreLabel = (hidden: number) => `Show more (${hidden.toLocaleString("en")} not shown)`;

/** usePaged returns the items to render, and the button that shows more of them, which is null once all are shown. */
export function usePaged<T>(items: T[], pageSize: number, subject = "") {
  const [limit, raise] = usePageLimit(pageSize, subject);
  return {
    shown: items.slice(0, limit),
    showMore:
      items.length > limit ? (
        <button class="link show-more" type="button" onClick={raise}>
          {showMoreLabel(items.length - limit)}
        </button>
      ) : null,
  };
}

/** PagedNames lists names within a sentence. */
export function PagedNames({ names, pageSize }: { names: string[]; pageSize: number }) {
  const { shown, showMore } = usePaged(names, pageSize);
  return (
    <>
      {shown.join(", ")} {showMore}
    </>
  );
}
