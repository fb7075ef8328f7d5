// The client-side cache of all flags in all environments. It polls the server for changes once a second.
import { computed, effect, signal } from "@preact/signals";
import { api, ApiError, token, isNotFound, isUnauthenticated, otherUser, shownUser } from "./api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { ClusterStatusResponseJson } from "../api/hoist/v1/cluster_pb";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { GetInboxResponseJson } from "../api/hoist/v1/inbox_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import type { SelfResponseJson } from "../api/hoist/v1/token_pb";
import { query } from "../shared/address";
import { withDependents } from "../shared/flag-rows";
import { promotionAsChange, withTitle } from "../shared/review-status";
import { maxRollbackAgeMs } from "../shared/rollout-steps";
import { takeSignOnError, signInByLink, signOut } from "./session";

type Load = "starting" | "sign-in" | "ready";

export const state = signal<Load>("starting");
export const environments = signal<EnvironmentJson[]>([]);
/** Keyed by environment, then by flag key. */
export const flags = signal<ReadonlyMap<string, ReadonlyMap<string, FlagStateJson>>>(new Map());
/** The running rollouts, by environment. */
export const rollouts = signal<ReadonlyMap<string, RolloutJson[]>>(new Map());
/** The schedules that have not ended, by environment. */
export const schedules = signal<ReadonlyMap<string, ScheduleJson[]>>(new Map());
export const cluster = signal<ClusterStatusResponseJson | undefined>(undefined);
/** The number of servers that are down, for a caller who may kill but cannot read the cluster status. */
export const unreachableServers = signal(0);
/** The open change requests and promotions of all environments. */
export const reviews = signal<ChangeJson[]>([]);
/** The promotions, rollouts and guards that have ended, and may need a decision. */
export const undecided = signal<Pick<GetInboxResponseJson, "ownPromotions" | "rollbacks" | "guards">>({});
/** The revision of the latest write. Unlike the revision of an environment, it also advances with change requests, tokens and freezes. */
export const latestRevision = signal("");
/** The signed-in actor and its permissions. */
export const self = signal<SelfResponseJson | undefined>(undefined);
effect(() => void (shownUser.value = self.value?.actor?.id ?? ""));
/** The session has ended while the UI was open, and not because the user signed out. */
export const sessionEnded = signal(false);
/** Why the cache is not up to date: the last poll has failed, or the current one is overdue. Otherwise it is "". */
export const pollError = signal("");

/** The age of the server's data in seconds, or 0 while it is below staleAfter. Unlike the cluster status, every token can read it. */
export const staleSeconds = signal(0);

/** In seconds. It is longer than an election, and `hoist doctor` uses the same threshold. */
const staleAfter = 5;

/**
 * defaultEnvironment returns the last environment that has flags, which is usually production. New environments are appended, so it prefers
 * those up to the last protected environment. Without any flags, it returns the first environment.
 */
function defaultEnvironment(all: EnvironmentJson[]): string {
  const pipeline = all.slice(0, all.map((e) => Boolean(e.policy?.protected)).lastIndexOf(true) + 1);
  return [...all, ...pipeline].filter((e) => e.flags).at(-1)?.key ?? all[0]?.key ?? "";
}

/** The default environment. It is chosen once, so that it does not change when other environments get flags. */
const initialEnvironment = signal("");

/** The selected environment: the one in the URL, or else the default. */
export const environment = computed(() => {
  const find = (key: string | null) => environments.value.find((e) => e.key === key);
  return find(query.value.get("env")) ?? find(initialEnvironment.value) ?? environments.value.at(-1);
});

export const currentEnv = () => environment.value?.key ?? "";

export const rolloutsOf = (env: string, key: string | undefined) => rollouts.value.get(env)?.filter((r) => r.flag === key) ?? [];

export const schedulesOf = (env: string, key: string | undefined) => schedules.value.get(env)?.filter((s) => s.flag === key) ?? [];

export const activeSchedulesOf = (env: string, key: string | undefined) => schedulesOf(env, key).filter((s) => s.status === "active");

let epoch = "";
let lastAuditSeq = 0; // sequence number of the last processed audit event
let followsAudit = true; // false if the token cannot read the audit log; changed environments are then reloaded in full

async function loadFlags(env: string): Promise<void> {
  const all = new Map<string, FlagStateJson>();
  for (let pageToken = ""; ;) {
    const page = await api.read("FlagService/List", { environment: env, pageSize: 1000, pageToken, includeArchived: true });
    for (const f of page.flags ?? []) {
      all.set(f.flag?.key ?? "", f);
    }
    pageToken = page.nextPageToken ?? "";
    if (!pageToken) {
      break;
    }
  }
  flags.value = new Map(flags.value).set(env, all);
}

/** loadOverrides fetches the running rollouts and the schedules of an environment. With flag, it fetches only that flag's schedules. */
export async function loadOverrides(env: string, flag?: string): Promise<void> {
  const [{ rollouts: running }, { schedules: planned = [] }] = await Promise.all([
    api.read("RolloutService/List", { environment: env, live: true }),
    api.read("ScheduleService/List", { environment: env, flag }),
  ]);
  const others = flag ? (schedules.value.get(env) ?? []).filter((s) => s.flag !== flag) : [];
  schedules.value = new Map(schedules.value).set(env, [...planned.filter((s) => s.status !== "ended"), ...others]);
  rollouts.value = new Map(rollouts.value).set(env, running ?? []);
}

/** refresh refetches one flag, and removes it from the cache if it was deleted. */
export async function refresh(env: string, key: string): Promise<void> {
  try {
    cacheFlag(env, (await api.read("FlagService/Get", { environment: env, key })).state);
  } catch (e) {
    if (!isNotFound(e)) {
      throw e;
    }
    const all = new Map(flags.value.get(env)); // copy after the request, because other flags may have been updated meanwhile
    all.delete(key);
    flags.value = new Map(flags.value).set(env, all);
  }
}

/** cacheFlag stores a flag state, so that the result of a write is shown before the next poll. */
export function cacheFlag(env: string, now: FlagStateJson | undefined): void {
  if (now?.flag?.key) {
    flags.value = new Map(flags.value).set(env, new Map(flags.value.get(env)).set(now.flag.key, now));
  }
}

/** loadReviews loads the inbox, which has the open requests. */
export async function loadReviews(): Promise<void> {
  const rollbacksSince = new Date(Date.now() - maxRollbackAgeMs).toISOString();
  const { changes = [], promotions: open = [], ...ended } = await api.read("InboxService/Get", { rollbacksSince });
  const promotions = open.filter((p) => p.requiredApprovals || p.scheduledAt).map(promotionAsChange);
  undecided.value = ended;
  reviews.value = [...changes.map(withTitle), ...promotions].sort((a, b) => Date.parse(b.createdAt ?? "") - Date.parse(a.createdAt ?? ""));
  await loadLaunches();
}

/** The scheduled change requests for which the flags were last loaded, by environment. */
const knownLaunches = new Map<string, string>();

/** loadLaunches reloads the flags of each environment whose scheduled requests have changed, because a phrase names a flag's launch. */
async function loadLaunches(): Promise<void> {
  await Promise.all(
    environments.value.map(async ({ key: env = "" }) => {
      const scheduled = reviews.value.filter((c) => c.environment === env && c.status === "SCHEDULED");
      const [known, launches] = [knownLaunches.get(env), scheduled.map((c) => `${c.id} ${c.revision}`).join()];
      knownLaunches.set(env, launches);
      if (known !== undefined && known !== launches) {
        await loadFlags(env);
      }
    }),
  );
}

async function fetchAuditEvents(): Promise<AuditRowJson[]> {
  const { rows, headSeq } = await api.read("AuditService/List", { after: String(lastAuditSeq), limit: 200 });
  lastAuditSeq = Math.max(lastAuditSeq, Number(rows?.at(-1)?.seq ?? headSeq ?? 0));
  return rows ?? [];
}

/** fetchAuditHead returns the sequence number of the last audit event, or undefined if it cannot be read. */
const fetchAuditHead = () =>
  api
    .read("AuditService/List", { newest: true, limit: 1 })
    .then(({ headSeq }) => Number(headSeq ?? 0))
    .catch(() => undefined);

/** loadAll loads the selected environment first, and shows it while the others load. */
async function loadAll(): Promise<void> {
  const load = (env: string) => [loadFlags(env), loadOverrides(env)];
  const others = environments.value.map((e) => e.key ?? "").filter((env) => env !== currentEnv());
  await Promise.all([loadReviews(), ...load(currentEnv())]);
  state.value = "ready";
  await Promise.all(others.flatMap(load));
}

/** If more flags than this have changed, the whole environment is reloaded. */
const maxSingleFetches = 20;

/** refreshFlags refetches flags of one environment. */
export async function refreshFlags(env: string, keys: string[]): Promise<void> {
  await (keys.length > maxSingleFetches ? loadFlags(env) : Promise.all(keys.map((key) => refresh(env, key))));
}

/** loadChanges refetches what changed in the environments whose revision advanced. */
async function loadChanges(before: EnvironmentJson[], now: EnvironmentJson[]): Promise<void> {
  const moved = now.filter((e) => before.find((b) => b.key === e.key)?.revision !== e.revision).map((e) => e.key ?? "");
  if (moved.length === 0) {
    return;
  }
  const rows = followsAudit ? await fetchAuditEvents() : [];
  // Each audit event is read only once, so events that are newer than the polled revisions must be handled now too.
  const touched = now.map((e) => e.key ?? "").filter((env) => moved.includes(env) || rows.some((r) => r.environment === env));
  await Promise.all(
    touched.map(async (env) => {
      const about = rows.filter((r) => r.environment === env);
      const written = about.map((r) => /^flag\/(.*)$/.exec(r.target ?? "")?.[1] ?? "");
      const keys = withDependents(written, flags.value.get(env));
      const named = followsAudit && about.length > 0 && !keys.has("");
      const onlyFlag = named && keys.size === 1 ? written[0] : undefined;
      await Promise.all([loadOverrides(env, onlyFlag), named ? refreshFlags(env, [...keys]) : loadFlags(env)]);
    }),
  );
}

function showSignIn(): void {
  epoch = "";
  cluster.value = undefined;
  self.value = undefined;
  state.value = "sign-in";
}

/** poll fetches the environments once and updates the cache with what has changed. */
export async function poll(): Promise<void> {
  try {
    const head = epoch ? undefined : fetchAuditHead(); // requested before the data, so that no change is missed in between
    const rights = () => api.read("TokenService/Self", {}).catch(() => ({})); // the server enforces them anyway
    const me = self.value ? undefined : rights();
    const answer = await api.read("EnvironmentService/List", {});
    const before = environments.value;
    environments.value = answer.environments ?? [];
    const age = Math.floor(Number(answer.position?.ageMs ?? 0) / 1000);
    staleSeconds.value = age >= staleAfter ? age : 0;
    initialEnvironment.value ||= defaultEnvironment(environments.value);
    const restored = answer.position?.epoch !== epoch; // a new epoch invalidates the whole cache
    epoch = answer.position?.epoch ?? "";
    if (restored) {
      const last = await (head ?? fetchAuditHead());
      lastAuditSeq = last ?? 0;
      followsAudit = last !== undefined;
    }
    const grants = (list: EnvironmentJson[]) => list.map((e) => [e.key, e.policy?.editorsMayKill]).join();
    if (me || (!otherUser.value && grants(before) !== grants(environments.value))) {
      self.value = await (me ?? rights());
    }
    const written = latestRevision.value !== (answer.position?.revision ?? "");
    latestRevision.value = answer.position?.revision ?? "";
    await (restored ? loadAll() : Promise.all([loadChanges(before, environments.value), written && loadReviews()])).catch((e: unknown) => {
      epoch = ""; // the revisions were stored but the changes were not, so the next poll must reload everything
      throw e;
    });
    pollError.value = "";
    sessionEnded.value = false;
    state.value = "ready";
  } catch (e) {
    if (isUnauthenticated(e) || (e instanceof ApiError && state.value === "sign-in")) {
      sessionEnded.value ||= state.value === "ready";
      showSignIn();
      if (token.value) {
        token.value = "";
        throw e;
      }
    } else {
      pollError.value = e instanceof Error ? e.message : String(e);
    }
  }
}

/** leave signs out and shows the sign-in screen. It throws if the user stays signed in. */
export async function leave(): Promise<void> {
  if (await signOut()) {
    signInError.value = "";
    await poll();
  } else {
    signInError.value = "This browser is signed out, but the server could not end the session. It stays valid until it expires.";
    showSignIn();
  }
  sessionEnded.value = false;
}

async function pollCluster(): Promise<void> {
  if (self.value?.actor && !self.value.verbs?.includes("cluster.read")) {
    const me = await api.read("TokenService/Self", {}).catch(() => undefined); // the banner reports a connection error
    unreachableServers.value = me?.unreachableServers ?? 0;
    return;
  }
  try {
    cluster.value = await api.read("ClusterService/Status", {});
  } catch {
    cluster.value = undefined; // the banner reports a connection error
  }
}

/** The error of a sign-out, or of a sign-in by link or SSO, or "" if there was none. */
export const signInError = signal("");

/** With the second between two polls, a tab reports within 10 s that it is not up to date. */
const overdueAfterMs = 7000;

/** start signs in from a link, if there is one, and then polls while the tab is visible. */
export function start(): void {
  let ticks = 0; // the cluster status changes rarely, so it is polled on every fifth tick
  const tick = async () => {
    if (!document.hidden && state.value !== "sign-in") {
      // A request can hang until its deadline, so the screen does not wait for an error.
      const overdue = setTimeout(() => state.value === "ready" && (pollError.value ||= "The server is not responding."), overdueAfterMs);
      await poll().catch(() => undefined); // the sign-in screen reports authentication errors
      if (state.value === "ready" && ticks++ % 5 === 0) {
        await pollCluster();
      }
      clearTimeout(overdue);
    }
    setTimeout(tick, 1000);
  };
  void signInByLink().then((why) => {
    signInError.value = why || takeSignOnError();
    return tick();
  });
}
