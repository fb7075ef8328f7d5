import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";
import { context, options } from "./feature.js";

window.OpenFeature = OpenFeature;

export const startProvider = () => OpenFeature.setProviderAndWait(new HoistProvider(options), context);
