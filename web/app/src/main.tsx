import { render } from "preact";
import { useEffect } from "preact/hooks";
import { href, navigate, query } from "./shared/address";
import { followFreezes } from "./shared/freezes";
import { Overlays } from "./parts/dialog";
import { Skeleton } from "./parts/skeleton";
import { currentDetail, currentScreen, currentScreenName } from "./frame/screen-table";
import { Flags } from "./flags/flags";
import { Frame, More } from "./frame/frame";
import { SignIn } from "./frame/sign-in";
import { handleShortcut } from "./frame/shortcuts";
import { currentEnv, start, state, pollError } from "./server/store";
import { storeDrafts } from "./flags/draft-storage";

function App() {
  const View = currentDetail()?.View ?? currentScreen()?.View ?? (currentScreenName() === "more" ? More : Flags);
  useEffect(() => {
    document.title = `${query.value.get("flag") ?? currentScreen()?.label ?? "More"} · hoist`;
    document.body.classList.toggle("alone", state.value === "sign-in");
  });
  // The default environment changes over time, so a URL that is copied or reloaded must name its environment.
  const unnamed = state.value === "ready" && !query.value.has("env") && currentEnv();
  useEffect(() => {
    if (unnamed && !query.value.has("env")) {
      navigate(href({ env: unnamed }), true);
    }
  });
  if (state.value === "sign-in") {
    return <SignIn />;
  }
  if (state.value === "starting") {
    return <main id="main">{pollError.value ? <p class="note loud">{pollError.value}</p> : <Skeleton />}</main>;
  }
  return (
    <Frame>
      <View />
    </Frame>
  );
}

addEventListener("keydown", handleShortcut);

document.body.replaceChildren();
render(
  <>
    <App />
    <Overlays />
  </>,
  document.body,
);
storeDrafts();
followFreezes();
start();
