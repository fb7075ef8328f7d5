// The feature renders, is clicked, and navigates to a route with a loader and a boundary of its own. The router mounts late.
/* global WITH_SENTRY -- the build defines it */
import { OpenFeature } from "@openfeature/web-sdk";
import { useBooleanFlagValue } from "@openfeature/react-sdk";
import * as Sentry from "@sentry/react";
import { Flags } from "hoistflags-browser/react";
import { useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import { createMemoryRouter, RouterProvider, useNavigate } from "react-router";
import { context, fault, flag, options, reach, sentryOptions } from "./feature.js";

function Feature() {
  const navigate = useNavigate();
  useEffect(() => void setTimeout(() => document.querySelector("button")?.click()), []);
  return <button onClick={() => (reach("click"), navigate("/cart"))}>{reach("render")}</button>;
}

function loader() {
  reach("loader");
  throw new Response("", { status: 404 });
}

if (WITH_SENTRY) Sentry.init(sentryOptions);
const sentry = WITH_SENTRY && Sentry.reactErrorHandler();

const Checkout = () => (useBooleanFlagValue(flag, false) ? <Feature /> : "old");
const router = createMemoryRouter([
  { path: "/", Component: Checkout, ErrorBoundary: () => "sorry" },
  { path: "/cart", loader, ErrorBoundary: () => reach("end") },
]);

/** No boundary is above it, so its error leaves the page blank. */
const Banner = () => useBooleanFlagValue(flag, false) && reach("root");

function App() {
  const [isSignedIn, setSignedIn] = useState(false);
  useEffect(() => void setTimeout(() => setSignedIn(true), 20), []);
  return isSignedIn && <RouterProvider router={router} />;
}

window.OpenFeature = OpenFeature;
const handlers = sentry ? { onUncaughtError: sentry, onCaughtError: sentry, onRecoverableError: sentry } : {};
createRoot(document.getElementById("root"), handlers).render(
  <Flags {...options} context={context}>
    {fault === "root" ? <Banner /> : <App />}
  </Flags>,
);
