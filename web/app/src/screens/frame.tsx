// The layout around every screen: a top bar with environments, search and health, and the navigation.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { navigate, href, screen } from "../address";
import { token } from "../api";
import { Icon, type IconName, actorName, formatSpan } from "../parts/basics";
import { currentDetail, currentScreenName, screenGroups } from "../screen-table";
import { signOut } from "../session";
import { cluster, staleSeconds, environments, flags, currentEnv, poll, reviews, rollouts, self, pollError } from "../store";

export function Logo() {
  return (
    <svg viewBox="0 0 20 20" aria-hidden="true">
      <path d="M3 1h2.5v18H3zM7 2.5h11L14.5 7 18 11.5H7z" />
    </svg>
  );
}

function Environments() {
  const detail = currentDetail();
  const elsewhere = detail?.local ? { [detail.parameter]: undefined, at: detail.parent } : {};
  const bar = useRef<HTMLElement>(null);
  useEffect(() => {
    const chosen = bar.current?.querySelector("[aria-current]");
    if (bar.current && chosen) {
      bar.current.scrollLeft += chosen.getBoundingClientRect().right - bar.current.getBoundingClientRect().right + 2; // scroll the selected environment into view
    }
  }, [currentEnv()]);
  return (
    <nav class="seg" aria-label="Environment" ref={bar}>
      {environments.value.map((e) => (
        <a key={e.key} href={href({ env: e.key, ...elsewhere })} aria-current={e.key === currentEnv() ? "true" : undefined}>
          {e.key}
          {e.policy?.protected && <Icon name="lock" />}
          {e.policy?.protected && <span class="hide">, changes need approval</span>}
        </a>
      ))}
    </nav>
  );
}

/** The maximum number of search suggestions. */
const maxSuggestions = 12;

function GoTo() {
  const [text, setText] = useState("");
  const all = flags.value.get(currentEnv());
  const wanted = text.trim().toLowerCase();
  const keys = wanted ? [...(all?.keys() ?? [])].filter((key) => key.toLowerCase().includes(wanted)).slice(0, maxSuggestions) : [];
  return (
    <form
      class="find"
      role="search"
      aria-label="Everything"
      onSubmit={(e) => {
        e.preventDefault();
        navigate(all?.has(text.trim()) ? screen({ flag: text.trim() }) : screen({ find: text.trim() || undefined }));
        setText("");
      }}
    >
      <Icon name="search" />
      <input id="go-to" type="search" list="keys" aria-label="Go to a flag" placeholder="Go to …" autocomplete="off" value={text} onInput={(e) => setText(e.currentTarget.value)} />
      <datalist id="keys">
        {keys.map((key) => (
          <option key={key} value={key} />
        ))}
      </datalist>
      <kbd>Ctrl K</kbd>
    </form>
  );
}

function HealthLink({ fine, text }: { fine: boolean; text: string }) {
  return (
    <a class="health" href={screen({ at: "servers" })} aria-label={text}>
      <Icon name={fine ? "check" : "warn"} />
      <span>{text}</span>
    </a>
  );
}

function Health() {
  const status = cluster.value;
  if (!status) {
    // Not every token can read the cluster status, so fall back to the age that responses report.
    const fine = !pollError.value && !staleSeconds.value;
    return <HealthLink fine={fine} text={fine ? "Up to date" : "Not up to date"} />;
  }
  const servers = (status.members ?? []).filter((m) => m.role !== "gossip-only");
  const bad = servers.filter((m) => m.health !== "alive");
  const text = !status.leader
    ? "No leader"
    : bad.length > 0
      ? `${bad.map((m) => m.name).join(", ")} ${bad.length === 1 ? "is" : "are"} unreachable`
      : servers.length === 1
        ? "The server is healthy"
        : `All ${servers.length}\u00a0servers are healthy`;
  return <HealthLink fine={Boolean(status.leader) && bad.length === 0} text={text} />;
}

/** The numbers beside navigation entries. */
const counts: Record<string, () => number | undefined> = {
  rollouts: () => rollouts.value.get(currentEnv())?.length,
  reviews: () => reviews.value.length,
};

function NavigationLink({ name, icon, label, kind }: { name: string; icon: IconName; label: string; kind?: "less" | "more" }) {
  const count = counts[name]?.();
  return (
    <li class={kind}>
      <a href={screen(name === "flags" ? {} : { at: name })} aria-current={currentScreenName() === name ? "page" : undefined}>
        <Icon name={icon} />
        {label}
        {Boolean(count) && (
          <span class="count">
            {count}
            <span class="hide"> open</span>
          </span>
        )}
      </a>
    </li>
  );
}

/** CurrentUser shows the signed-in actor and its role, which explains disabled buttons. */
function CurrentUser() {
  const { token: mine, actor } = self.value ?? {};
  return mine || token.value ? (
    <div class="me">
      <span class="muted">
        {actorName(actor)}
        {mine?.role && mine.role !== actorName(actor) && `, ${mine.role}`}
      </span>
      <button class="btn quiet" onClick={() => void signOut().then(poll)}>
        Sign out
      </button>
    </div>
  ) : null;
}

/** Banner warns that the data is stale because the server is unreachable or has no quorum. */
function Banner() {
  const age = staleSeconds.value || Number(cluster.value?.position?.ageMs ?? 0) / 1000;
  const text = pollError.value || (staleSeconds.value || (cluster.value && !cluster.value.leader) ? `This server cannot reach a quorum. The data shown is ${formatSpan(age)} old.` : "");
  return text ? (
    <div class="note loud" role="status">
      <Icon name="warn" />
      <div>
        <b>Nothing can be changed right now.</b> {text} Applications keep evaluating their flags.
      </div>
    </div>
  ) : null;
}

export function Frame({ children }: { children: ComponentChildren }) {
  return (
    <>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header class="top">
        <a class="brand" href={screen({})} aria-label="hoist">
          <Logo />
          <span>hoist</span>
        </a>
        <Environments />
        <GoTo />
        <Health />
        <CurrentUser />
      </header>
      <nav class="nav" aria-label="Screens">
        {screenGroups.map((group, i) => (
          <ul key={i}>
            {group.map((s) => (
              <NavigationLink key={s.name} name={s.name} icon={s.icon} label={s.label} kind={s.onPhone ? undefined : "less"} />
            ))}
            {i === 0 && <NavigationLink name="more" icon="more" label="More" kind="more" />}
          </ul>
        ))}
      </nav>
      <main id="main" tabIndex={-1}>
        <Banner />
        {children}
      </main>
    </>
  );
}

/** More lists the screens that do not fit in the navigation bar on a phone. */
export function More() {
  const others = screenGroups.flat().filter((s) => !s.onPhone);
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
