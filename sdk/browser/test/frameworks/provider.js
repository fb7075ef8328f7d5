import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";
import { context, options } from "./feature.js";

OpenFeature.setProvider(new HoistProvider(options), context);
window.OpenFeature = OpenFeature;
