// The feature renders, is clicked, and navigates to a lazy route.
import { createApp, h, onMounted } from "vue";
import { createMemoryHistory, createRouter, RouterLink, RouterView } from "vue-router";
import { flag, reach } from "./feature.js";
import "./provider.js";
import { useFlag } from "./guide-vue.js";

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
createApp(RouterView)
  .use(createRouter({ history: createMemoryHistory(), routes }))
  .mount("#root");
