// The layout around every screen: a top bar with environments, search and health, and the navigation.
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { navigate, href, query, screen } from "../shared/address";
import { otherUser, shownUser, token } from "../server/api";
import { inboxCount, openRollbacks } from "../reviews/inbox";
import { actorName, Avatar, formatSpan, Icon, IconButton, type IconName } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { reportPendingWrite } from "../parts/discard";
import { TabsOfEntry } from "../parts/screen-tabs";
import { isWritePending } from "../server/pending-writes";
import { isReadOnly } from "../shared/permissions";
import { currentDetail, currentEntry, currentScreenName, navigation } from "./screen-table";
import { showHelp } from "./shortcuts";
import { cluster, staleSeconds, environments, currentEnv, leave, rollouts, self, pollError, unreachableServers } from "../server/store";
import { KillBanner } from "../flags/delivery";
import { Search } from "./search";
import { discardDrafts } from "../flags/draft-storage";
import { counted } from "../shared/format";

export function Logo() {
  return (
    <svg viewBox="0 0 20 20" aria-hidden="true">
      <path d="M3 1h2.5v18H3zM7 2.5h11L14.5 7 18 11.5H7z" />
    </svg>
  );
}

/** With more environments than this, the top bar shows a menu. */
const maxEnvironmentLinks = 5;

/** isProduction reports whether an environment is the last protected one, or is named like production. */
const isProduction = (env: string) =>
  /(^|[-_.])prod/i.test(env) || environments.value.filter((e) => e.policy?.protected).at(-1)?.key === env;

/** missingEnvironment returns the environment in the URL if it does not exist, or the token does not cover it. */
function missingEnvironment(): string | undefined {
  const named = query.value.get("env");
  return named && named !== currentEnv() ? named : undefined;
}

function Environments() {
  const detail = currentDetail();
  const elsewhere = detail?.local ? { [detail.parameter]: undefined, at: detail.parent } : {};
  const bar = useRef<HTMLElement>(null);
  useEffect(() => {
    const chosen = bar.current?.querySelector("[aria-current]");
    if (bar.current && chosen) {
      // Scroll the selected environment into view.
      bar.current.scrollLeft += chosen.getBoundingClientRect().right - bar.current.getBoundingClientRect().right + 2;
    }
  }, [currentEnv()]);
  const selected = missingEnvironment() ? "" : currentEnv();
  if (environments.value.length > maxEnvironmentLinks) {
    return (
      <select
        class="env-menu"
        aria-label="Selected environment"
        value={selected}
        onChange={(e) => navigate(href({ env: e.currentTarget.value, ...elsewhere }))}
      >
        {!selected && <option value="">Choose an environment</option>}
        {environments.value.map((e) => (
          <option key={e.key} value={e.key}>
            {e.policy?.protected ? `${e.key} (protected)` : e.key}
          </option>
        ))}
      </select>
    );
  }
  return (
    <nav class="seg" aria-label="Environment" ref={bar}>
      {environments.value.map((e) => (
        <a key={e.key} href={href({ env: e.key, ...elsewhere })} aria-current={e.key === selected ? "true" : undefined}>
          {e.key}
          {e.policy?.protected && <Icon name="lock" />}
          {e.policy?.protected && <span class="hide">, protected</span>}
        </a>
      ))}
    </nav>
  );
}

/** ReadOnly replaces the controls that a viewer cannot use. */
function ReadOnly() {
  return currentEnv() && isReadOnly() ? (
    <span class="badge read-only" title={`Changes require the editor role in ${currentEnv()}.`}>
      Read only
    </span>
  ) : null;
}

function HealthLink({ fine, text }: { fine: boolean; text: string }) {
  return (
    <a class={fine ? "health" : "health failing"} href={screen({ at: "settings", section: "servers" })} aria-label={text} title={text}>
      <Icon name={fine ? "server" : "warn"} />
      <span class={fine ? "hide" : undefined}>{text}</span>
    </a>
  );
}

function Health() {
  const status = cluster.value;
  const isCurrent = !pollError.value && !staleSeconds.value;
  if (!status && isCurrent && unreachableServers.value > 0) {
    return <HealthLink fine={false} text={`${counted(unreachableServers.value, "server")} down`} />;
  }
  // Not every token can read the cluster status, and that of a stale server is stale too.
  if (!status || pollError.value || (status.leader && !isCurrent)) {
    return <HealthLink fine={isCurrent} text={isCurrent ? "Up to date" : "Not up to date"} />;
  }
  const servers = (status.members ?? []).filter((m) => m.role !== "gossip-only");
  const bad = servers.filter((m) => m.health !== "alive");
  const describeHealth = () => {
    if (!status.leader) {
      return "No leader";
    }
    if (bad.length > 0) {
      return `${bad.map((m) => m.name).join(", ")} ${bad.length === 1 ? "is" : "are"} unreachable`;
    }
    if (servers.length === 1) {
      return "The server is healthy";
    }
    return `All ${servers.length}\u00a0servers are healthy`;
  };
  const text = describeHealth();
  return <HealthLink fine={Boolean(status.leader) && bad.length === 0} text={text} />;
}

/** The numbers beside navigation entries. */
const counts: Record<string, () => number | undefined> = {
  rollouts: () =>
    (rollouts.value.get(currentEnv())?.length ?? 0) + openRollbacks.value.filter((r) => r.environment === currentEnv()).length,
  reviews: () => inboxCount.value,
};

function NavigationLink({ name, icon, label, kind }: { name: string; icon: IconName; label: string; kind?: "less" | "more" }) {
  const mine = name === "reviews";
  const count = counts[name]?.();
  return (
    <li class={kind}>
      <a
        href={screen(name === "flags" ? {} : { at: name })}
        aria-current={(currentEntry()?.name ?? currentScreenName()) === name ? "page" : undefined}
      >
        <Icon name={icon} />
        {label}
        {Boolean(count) && (
          <span class={mine ? "count mine" : "count"}>
            {count}
            <span class="hide">{mine ? " waiting for you" : " open"}</span>
          </span>
        )}
      </a>
    </li>
  );
}

const signOutRetryMs = 2000;

/**
 * signOut waits for pending writes, because their retries would continue, possibly in the next user's session. It repeats a request that
 * gets no response, because the server may still end the session.
 */
function signOut(): void {
  if (isWritePending()) {
    reportPendingWrite();
  } else {
    leave().then(
      () => {
        toast.value = undefined;
        discardDrafts();
      },
      (e: unknown) => {
        toast.value = { harm: true, text: errorText(e) };
        setTimeout(signOut, signOutRetryMs);
      },
    );
  }
}

/** CurrentUser shows the signed-in actor with its role and scope, which explains disabled buttons. */
function CurrentUser() {
  const { token: mine, actor } = self.value ?? {};
  const role = mine?.role !== actorName(actor) && mine?.role;
  const scoped = (mine?.scopedRoles ?? []).map((r) => `${r.role} of ${r.scope?.join(", ")}`);
  const text = [actorName(actor), mine?.scope?.length ? `${mine.role} of ${mine.scope.join(", ")}` : role, ...scoped]
    .filter(Boolean)
    .join(", ");
  return (
    <div class="me">
      <IconButton icon="help" label="Help" onClick={showHelp} />
      {(mine || token.value) && (
        <>
          <Avatar name={actorName(actor)} />
          <span class="who-am-i" title={text}>
            {text}
          </span>
          <IconButton icon="exit" label="Sign out" onClick={signOut} />
        </>
      )}
    </div>
  );
}

/** Banner warns that the data is stale because the server is unreachable or has no quorum. */
function Banner() {
  const age = staleSeconds.value || Number(cluster.value?.position?.ageMs ?? 0) / 1000;
  const text =
    pollError.value ||
    (staleSeconds.value || (cluster.value && !cluster.value.leader)
      ? `This server cannot reach a quorum. The data shown is ${formatSpan(age)} old.`
      : "");
  return text ? (
    <div class="note loud" role="status">
      <Icon name="warn" />
      <div>
        <b>{pollError.value ? "This screen is not up to date." : "This server cannot store changes right now."}</b> {text} Behind a load
        balancer, a kill is retried on the other servers. SDKs and edges keep serving the flags that they already have.
      </div>
    </div>
  ) : null;
}

/** OtherUser does not switch by itself, because the user may still want to sign in again and finish a draft. */
const OtherUser = () =>
  otherUser.value ? (
    <div class="note loud" role="alert">
      <Icon name="person" />
      <div>
        <b>Another tab has signed in as {otherUser.value}.</b> This tab saves nothing until {shownUser.value} signs in again, and keeps that
        user's drafts. A kill still works, and is recorded under {otherUser.value}.{" "}
        <button class="link" type="button" onClick={() => location.reload()}>
          Continue as {otherUser.value}
        </button>
      </div>
    </div>
  ) : null;

/** MissingEnvironment replaces the screen, so that no user acts on another environment than the one that a link names. */
function MissingEnvironment({ name }: { name: string }) {
  return (
    <div class="empty">
      <h1>Environment not found</h1>
      <p>
        <code>{name}</code> does not exist, or your token does not cover it. Choose an environment in the top bar.
      </p>
    </div>
  );
}

/** Tabs links the screens that share a navigation entry. */
function Tabs() {
  const entry = currentEntry();
  return entry?.tabs && !currentDetail() ? (
    <nav class="tabs" aria-label={`Tabs of ${entry.label}`}>
      {[entry, ...entry.tabs].map(({ name, label }) => (
        <a key={name} href={screen(name === "flags" ? {} : { at: name })} aria-current={name === currentScreenName() ? "page" : undefined}>
          {name === entry.name ? `All ${label.toLowerCase()}` : label}
        </a>
      ))}
    </nav>
  ) : null;
}

/** The screens that do not depend on the selected environment. */
const globalScreens = ["settings", "keys", "more"];

export function Frame({ children }: { children: ComponentChildren }) {
  const missing = missingEnvironment();
  return (
    <>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header class={!missing && isProduction(currentEnv()) ? "top production" : "top"}>
        <a class="brand" href={screen({})} aria-label="hoist">
          <Logo />
          <span>hoist</span>
        </a>
        <Environments />
        {!missing && <ReadOnly />}
        <Search />
        <Health />
        <CurrentUser />
      </header>
      <nav class="nav" aria-label="Screens">
        <ul>
          {navigation.map((s) => (
            <NavigationLink key={s.name} name={s.name} icon={s.icon} label={s.label} kind={s.onPhone ? undefined : "less"} />
          ))}
          <NavigationLink name="more" icon="more" label="More" kind="more" />
        </ul>
      </nav>
      <main id="main" tabIndex={-1}>
        <Banner />
        <OtherUser />
        <KillBanner />
        <TabsOfEntry.Provider value={<Tabs />}>
          {missing && !globalScreens.includes(currentScreenName()) ? <MissingEnvironment name={missing} /> : children}
        </TabsOfEntry.Provider>
      </main>
    </>
  );
}

/** More lists the screens that do not fit in the navigation bar on a phone. */
export function More() {
  const others = navigation.filter((s) => !s.onPhone);
  return (
    <>
      <div class="title">
        <h1>More</h1>
      </div>
      <ul class="screens">
        {others.map(({ name, icon, label, about }) => (
          <li key={name}>
            <a href={screen({ at: name })}>
              <Icon name={icon} />
              <b>{label}</b>
              <span class="muted">{about}</span>
            </a>
          </li>
        ))}
      </ul>
      <CurrentUser />
    </>
  );
}
