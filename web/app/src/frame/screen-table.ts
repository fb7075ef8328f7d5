// The table of screens. It drives the router, the navigation, the More screen and the search.
import type { ComponentType } from "preact";
import { query } from "../shared/address";
import type { IconName } from "../parts/basics";
import { lazy } from "../parts/lazy";
import { Flags } from "../flags/flags";

export interface Screen {
  /** The value of the URL parameter "at". */
  name: string;
  label: string;
  about: string;
  View: ComponentType;
}

export interface NavigationEntry extends Screen {
  icon: IconName;
  /** Shows the entry in the navigation bar of a phone. */
  onPhone?: boolean;
  /** The screens that are tabs beside this one. */
  tabs?: Screen[];
}

const viewAsUser: Screen = {
  name: "try",
  label: "View as user",
  about: "Try all flags for one user",
  View: lazy(async () => (await import("../flags/try")).Try),
};
const templates: Screen = {
  name: "templates",
  label: "Templates",
  about: "Reusable rollout plans",
  View: lazy(async () => (await import("../rollouts/templates")).Templates),
};
const promotions: Screen = {
  name: "pipeline",
  label: "Promotions",
  about: "Compare environments and promote flags",
  View: lazy(async () => (await import("../reviews/promotions")).Promotions),
};
const sdkKeys: Screen = {
  name: "keys",
  label: "SDK keys",
  about: "The keys that applications connect with",
  View: lazy(async () => (await import("../settings/keys")).SdkKeys),
};

export const navigation: NavigationEntry[] = [
  { name: "flags", label: "Flags", icon: "flag", about: "All flags in all environments", onPhone: true, View: Flags, tabs: [viewAsUser] },
  {
    name: "segments",
    label: "Segments",
    icon: "people",
    about: "Reusable sets of users",
    View: lazy(async () => (await import("../segments/segments")).Segments),
  },
  {
    name: "rollouts",
    label: "Rollouts",
    icon: "rollout",
    about: "Progressive releases",
    onPhone: true,
    View: lazy(async () => (await import("../rollouts/rollouts")).Rollouts),
    tabs: [templates],
  },
  {
    name: "experiments",
    label: "Experiments",
    icon: "experiment",
    about: "A/B tests and their metrics",
    View: lazy(async () => (await import("../experiments/experiments")).Experiments),
  },
  {
    name: "reviews",
    label: "Reviews",
    icon: "review",
    about: "Change requests and approvals",
    onPhone: true,
    View: lazy(async () => (await import("../reviews/reviews")).Reviews),
    tabs: [promotions],
  },
  {
    name: "activity",
    label: "Activity",
    icon: "now",
    about: "Recent and upcoming changes, incidents and the audit log",
    onPhone: true,
    View: lazy(async () => (await import("../activity/activity")).Activity),
  },
  {
    name: "clients",
    label: "Applications",
    icon: "link",
    about: "Connect an application; clients and SDK keys",
    View: lazy(async () => (await import("../settings/clients")).Clients),
    tabs: [sdkKeys],
  },
  {
    name: "settings",
    label: "Settings",
    icon: "settings",
    about: "Environments, members, tokens, integrations and servers",
    View: lazy(async () => (await import("../settings/settings")).Settings),
  },
];

export const screens: Screen[] = navigation.flatMap((entry) => [entry, ...(entry.tabs ?? [])]);

interface DetailScreen {
  /** The URL parameter that selects the screen. Its value identifies the object. */
  parameter: string;
  /** The list that the screen belongs to. */
  parent: string;
  View: ComponentType;
  /** The object exists in one environment only, so that switching the environment goes to the parent. */
  local?: boolean;
}

/** The screens of single objects and of forms. If the URL has several of their parameters, the first one here applies. */
const detailScreens: DetailScreen[] = [
  { parameter: "flag", parent: "flags", View: lazy(async () => (await import("../flags/flag")).Flag) },
  { parameter: "review", parent: "reviews", local: true, View: lazy(async () => (await import("../reviews/review")).Review) },
  { parameter: "rollout", parent: "rollouts", local: true, View: lazy(async () => (await import("../rollouts/rollout")).Rollout) },
  { parameter: "guard", parent: "rollouts", local: true, View: lazy(async () => (await import("../rollouts/guard")).Guard) },
  { parameter: "template", parent: "templates", local: true, View: lazy(async () => (await import("../rollouts/template")).Template) },
  { parameter: "start", parent: "rollouts", View: lazy(async () => (await import("../rollouts/start")).Start) },
  { parameter: "connect", parent: "clients", View: lazy(async () => (await import("../settings/connect")).Connect) },
  { parameter: "segment", parent: "segments", View: lazy(async () => (await import("../segments/segment")).Segment) },
  {
    parameter: "experiment",
    parent: "experiments",
    local: true,
    View: lazy(async () => (await import("../experiments/experiment")).Experiment),
  },
  { parameter: "compare", parent: "experiments", View: lazy(async () => (await import("../experiments/compare")).Compare) },
];

export const currentDetail = (): DetailScreen | undefined => detailScreens.find((s) => query.value.has(s.parameter));

/** currentScreenName returns the name of the screen that the URL selects, or of the parent of a detail screen. */
export const currentScreenName = (): string => currentDetail()?.parent ?? query.value.get("at") ?? "flags";

export const currentScreen = (): Screen | undefined => screens.find((s) => s.name === currentScreenName());

export const currentEntry = (): NavigationEntry | undefined =>
  navigation.find((entry) => [entry, ...(entry.tabs ?? [])].some((s) => s.name === currentScreenName()));
