import { useEffect } from "react";
import { hydrateRoot } from "react-dom/client";
import { OpenFeature } from "@openfeature/react-sdk";
import { App } from "./app.jsx";

function Page(props) {
  useEffect(() => void (window.hydrated = true));
  return <App {...window.options} {...props} />;
}

const container = document.getElementById("root");
const mutations = [];
new MutationObserver(() => mutations.push(container.textContent)).observe(container, {
  subtree: true,
  childList: true,
  characterData: true,
});
const root = hydrateRoot(container, <Page />);
Object.assign(window, { OpenFeature, mutations, showAccount: () => root.render(<Page signedIn />) });
