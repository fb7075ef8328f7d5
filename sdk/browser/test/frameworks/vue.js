// The feature renders, is clicked, and navigates to a lazy route.
/* global WITH_SENTRY -- the build defines it */
import * as Sentry from "@sentry/vue";
import { createApp, h, onMounted } from "vue";
import { createMemoryHistory, createRouter, RouterLink, RouterView } from "vue-router";
import { fault, flag, reach, sentryOptions } from "./feature.js";
import { useFlag } from "./guide-vue.js";
import { startProvider } from "./provider.js";

const Feature = {
  setup() {
    onMounted(() => setTimeout(() => document.querySelector("a")?.click()));
    return () =>
      h(
        "p",
        { onClick: () => reach("click") },
        h(RouterLink, { to: "/cart" }, () => reach("render")),
      );
  },
};
const Checkout = {
  setup() {
    const isNew = useFlag(flag);
    return () => (isNew.value ? h(Feature) : "old");
  },
};
const routes = [
  { path: "/", component: Checkout },
  { path: "/cart", component: async () => (reach("route"), { render: () => reach("end") }) },
];
const Root = { render: () => (useFlag(flag).value ? reach("root") : "old") };

const app = createApp(fault === "root" ? Root : RouterView);
const router = createRouter({ history: createMemoryHistory(), routes });
if (WITH_SENTRY) Sentry.init({ ...sentryOptions, app, integrations: [Sentry.browserTracingIntegration({ router })] });
app.use(router);
if (fault === "root") {
  void startProvider().then(() => app.mount("#root")); // the very first render throws
} else {
  app.mount("#root");
  void startProvider();
}
