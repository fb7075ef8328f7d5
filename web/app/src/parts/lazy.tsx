// Components whose code is fetched when they are first shown, which keeps the first screen small.
import { signal } from "@preact/signals";
import type { ComponentType } from "preact";
import { Icon } from "./basics";
import { Skeleton } from "./skeleton";

/** lazy returns a component that shows the loaded one. Call it once, at module level. */
export function lazy<Props extends object>(load: () => Promise<ComponentType<Props>>): ComponentType<Props> {
  const loaded = signal<ComponentType<Props> | "failed" | undefined>(undefined);
  let requested = false;
  return function Lazy(props: Props) {
    if (!requested) {
      requested = true;
      load().then(
        (component) => (loaded.value = component),
        () => (loaded.value = "failed"),
      );
    }
    const Loaded = loaded.value;
    return Loaded === "failed" ? <LoadFailure /> : Loaded ? <Loaded {...props} /> : <Skeleton />;
  };
}

/** Browsers remember a failed import until the page is reloaded, so there is no retry. */
function LoadFailure() {
  return (
    <div class="note loud" role="alert">
      <Icon name="warn" />
      <div>
        <b>This part of the page could not be loaded.</b> The server was unreachable or has been upgraded.
      </div>
      <button class="btn" type="button" onClick={() => location.reload()}>
        Reload
      </button>
    </div>
  );
}
