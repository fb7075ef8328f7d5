import { OpenFeature, ProviderEvents } from "@openfeature/web-sdk";
import { flag, reach } from "./feature.js";
import { startProvider } from "./provider.js";

startProvider();
const flags = OpenFeature.getClient();
flags.addHandler(ProviderEvents.Ready, () => {
  if (!flags.getBooleanValue(flag, false)) return;
  reach("handler");
  window.onFeature?.();
  void Promise.resolve().then(() => (reach("promise"), reach("end")));
});
