// Only the page behind the login reads the experiment's flag. Each outcome is named after its phase and the session of its render.
import { Suspense, startTransition, use, useEffect, useLayoutEffect } from "react";
import { createRoot } from "react-dom/client";
import { OpenFeature, useStringFlagValue, useTrack } from "@openfeature/react-sdk";
import { Flags, useTrack as useBoundTrack } from "hoistflags-browser/react";

const never = new Promise(() => {});
const Button = () => useStringFlagValue("button", "none");

function Page({ name, signedIn, suspends }) {
  const { track } = useTrack();
  const report = (phase) => () => (track(`${phase} ${name}`), () => track(`${phase}-cleanup ${name}`));
  useLayoutEffect(report("layout"), [name]);
  useEffect(report("passive"), [name]);
  const bound = useBoundTrack();
  useEffect(() => void window.lateOutcomes.push(() => bound.track(`late ${name}`)), [bound.track]);
  if (suspends) {
    window.suspended = true;
    use(never);
  }
  return (
    <button onClick={() => track(`click ${name}`)}>
      {name} {signedIn && <Button />}
    </button>
  );
}

const root = createRoot(document.getElementById("root"));

function show({ context, bootstrap, ...page }) {
  startTransition(() =>
    root.render(
      <Suspense>
        <Flags {...window.options} units={["team"]} context={context} bootstrap={bootstrap}>
          <Page key={page.signedIn} name={`${context.targetingKey}/${context.team}`} {...page} />
        </Flags>
      </Suspense>,
    ),
  );
}

Object.assign(window, { show, lateOutcomes: [], flags: OpenFeature.getClient() });
