// An application with the manual's component for server rendering. `gate` suspends a part of it.
import { StrictMode, Suspense, use } from "react";
import { useStringFlagValue, useSuspenseFlag } from "@openfeature/react-sdk";
import { Flags } from "./flags.jsx";

function Button({ gate }) {
  if (gate) use(gate);
  return <button>{useStringFlagValue("button", "none")}</button>;
}

const Account = () => <p>{useSuspenseFlag("button", "none").value}</p>;

export const App = ({ gate, signedIn, ...props }) => (
  <StrictMode>
    <Flags {...props}>
      <main>
        <Suspense>
          <Button gate={gate} />
        </Suspense>
        <Suspense>{signedIn && <Account />}</Suspense>
      </main>
    </Flags>
  </StrictMode>
);
