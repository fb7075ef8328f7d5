// Exposes the SDK to tests, and records its events and warnings.
import { OpenFeature, ProviderEvents } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const flags = OpenFeature.getClient();
const [events, warnings] = [[], []];
for (const type of Object.values(ProviderEvents)) {
  flags.addHandler(type, ({ flagsChanged = [] }) => events.push([type.replace("PROVIDER_", ""), ...flagsChanged].join(" ")));
}
const start = (options, context) =>
  OpenFeature.setProvider(new HoistProvider({ ...window.options, ...options, logger: { warn: (line) => warnings.push(line) } }), context);
Object.assign(window, { OpenFeature, flags, events, warnings, start });
