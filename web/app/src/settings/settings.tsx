// The Settings screen. Each section has its own URL.
import { query, screen } from "../shared/address";
import { Environments } from "./environments";
import { Integrations } from "./integrations";
import { ServiceTokens } from "./keys";
import { Members } from "./members";
import { Servers } from "./servers";
import { Triggers } from "./triggers";

const sections = [
  { key: "environments", title: "Environments", Content: Environments },
  { key: "members", title: "Members", Content: Members },
  { key: "tokens", title: "Tokens", Content: ServiceTokens },
  { key: "integrations", title: "Integrations", Content: Integrations },
  { key: "triggers", title: "Triggers", Content: Triggers },
  { key: "servers", title: "Servers", Content: Servers },
];

export function Settings() {
  const requested = query.value.get("section") ?? "environments";
  const section = sections.find(({ key }) => key === requested);
  return (
    <>
      <div class="title">
        <h1>Settings</h1>
      </div>
      <nav class="tabs" aria-label="Settings sections">
        {sections.map(({ key, title }) => (
          <a key={key} href={screen({ at: "settings", section: key })} aria-current={key === requested ? "page" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      <div class="stack wide">{section ? <section.Content /> : <p class="empty muted">Settings has no section “{requested}”.</p>}</div>
    </>
  );
}
