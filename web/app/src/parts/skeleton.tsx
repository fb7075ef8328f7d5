/** Skeleton holds the place of content that is loading. what completes "Loading …" for screen readers. */
export const Skeleton = ({ what }: { what?: string }) => (
  <p class="skeleton" aria-busy="true">
    <span class="hide">Loading{what && ` ${what}`}…</span>
    <i />
    <i />
    <i />
  </p>
);
