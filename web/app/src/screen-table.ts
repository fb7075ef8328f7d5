// The table of screens. It drives the router, the navigation, the More screen and the search.
import type { ComponentType } from "preact";
import { query } from "./address";
import type { IconName } from "./parts/basics";
import { lazy } from "./parts/lazy";
import { Flags } from "./screens/flags";

export interface Screen {
  /** The value of the URL parameter "at". */
  name: string;
  label: string;
  icon: IconName;
  about: string;
  View: ComponentType;
  /** Shows the screen in the navigation bar of a phone. */
  onPhone?: boolean;
}

/** The screens of the navigation, in groups. */
export const screenGroups: Screen[][] = [
  [
    { name: "now", label: "Now", icon: "now", about: "Recent and upcoming changes", onPhone: true, View: lazy(async () => (await import("./screens/now")).Now) },
    { name: "flags", label: "Flags", icon: "flag", about: "All flags in all environments", onPhone: true, View: Flags },
    { name: "rollouts", label: "Rollouts", icon: "rollout", about: "Progressive releases", onPhone: true, View: lazy(async () => (await import("./screens/rollouts")).Rollouts) },
    { name: "reviews", label: "Reviews", icon: "review", about: "Change requests and approvals", onPhone: true, View: lazy(async () => (await import("./screens/reviews")).Reviews) },
    { name: "pipeline", label: "Promotions", icon: "pipeline", about: "Compare environments and promote flags", View: lazy(async () => (await import("./screens/promotions")).Promotions) },
    { name: "experiments", label: "Experiments", icon: "experiment", about: "A/B tests and their metrics", View: lazy(async () => (await import("./screens/experiments")).Experiments) },
  ],
  [
    { name: "segments", label: "Segments", icon: "people", about: "Reusable sets of users", View: lazy(async () => (await import("./screens/segments")).Segments) },
    { name: "templates", label: "Templates", icon: "copy", about: "Reusable rollout plans", View: lazy(async () => (await import("./screens/templates")).Templates) },
    { name: "try", label: "Try", icon: "person", about: "Evaluate flags for one user", View: lazy(async () => (await import("./screens/try")).Try) },
  ],
  [
    { name: "incident", label: "Incident", icon: "warn", about: "What changed since a point in time, with kill and revert", View: lazy(async () => (await import("./screens/incident")).Incident) },
    { name: "audit", label: "Audit", icon: "audit", about: "Log of all changes", View: lazy(async () => (await import("./screens/audit")).Audit) },
    { name: "clients", label: "Clients", icon: "link", about: "Connect an application; SDKs and their lag", View: lazy(async () => (await import("./screens/clients")).Clients) },
    { name: "servers", label: "Servers", icon: "servers", about: "Cluster health", View: lazy(async () => (await import("./screens/servers")).Servers) },
    { name: "settings", label: "Settings", icon: "settings", about: "Environments, members, keys and integrations", View: lazy(async () => (await import("./screens/settings")).Settings) },
  ],
];

interface DetailScreen {
  /** The URL parameter that selects the screen. Its value identifies the object. */
  parameter: string;
  /** The navigation entry that the screen belongs to. */
  parent: string;
  View: ComponentType;
  /** The object exists in one environment only, so that switching the environment goes to the parent. */
  local?: boolean;
}

/** The screens of single objects and of forms. If the URL has several of their parameters, the first one here applies. */
const detailScreens: DetailScreen[] = [
  { parameter: "flag", parent: "flags", View: lazy(async () => (await import("./screens/flag")).Flag) },
  { parameter: "review", parent: "reviews", local: true, View: lazy(async () => (await import("./screens/review")).Review) },
  { parameter: "rollout", parent: "rollouts", local: true, View: lazy(async () => (await import("./screens/rollout")).Rollout) },
  { parameter: "guard", parent: "rollouts", local: true, View: lazy(async () => (await import("./screens/guard")).Guard) },
  { parameter: "template", parent: "templates", local: true, View: lazy(async () => (await import("./screens/template")).Template) },
  { parameter: "start", parent: "rollouts", View: lazy(async () => (await import("./screens/start")).Start) },
  { parameter: "connect", parent: "clients", View: lazy(async () => (await import("./screens/connect")).Connect) },
  { parameter: "segment", parent: "segments", View: lazy(async () => (await import("./screens/segment")).Segment) },
  { parameter: "experiment", parent: "experiments", local: true, View: lazy(async () => (await import("./screens/experiment")).Experiment) },
  { parameter: "compare", parent: "experiments", View: lazy(async () => (await import("./screens/compare")).Compare) },
];

export const currentDetail = (): DetailScreen | undefined => detailScreens.find((s) => query.value.has(s.parameter));

/** currentScreenName returns the name of the navigation entry that the URL selects. */
export const currentScreenName = (): string => currentDetail()?.parent ?? query.value.get("at") ?? "flags";

export const currentScreen = (): Screen | undefined => screenGroups.flat().find((s) => s.name === currentScreenName());
