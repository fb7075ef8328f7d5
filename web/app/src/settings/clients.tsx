// The Applications screen: the SDKs, edges and other callers of an environment with their lag, and the unknown keys that they evaluate.
import { useState } from "preact/hooks";
import { href, navigate, query, screen } from "../shared/address";
import { api } from "../server/api";
import type { ClientCountsJson, ClientJson, ListClientsResponseJson } from "../api/hoist/v1/delivery_pb";
import { totalClients } from "../flags/delivery-status";
import { counted } from "../shared/format";
import { Ago, formatSpan, Icon, type IconName } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { ScreenTabs } from "../parts/screen-tabs";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { currentEnv } from "../server/store";
import { Gaps } from "../flags/usage-gaps";

const states: { name: keyof ClientCountsJson; label: string; icon: IconName; badge: string; about: string }[] = [
  {
    name: "rejected",
    label: "Rejected",
    icon: "warn",
    badge: "badge harm",
    about: "Calls with a revoked or expired token, and gets no kills.",
  },
  {
    name: "lagging",
    label: "Lagging",
    icon: "warn",
    badge: "badge harm",
    about: "Has not confirmed the last change, or cannot read a flag.",
  },
  {
    name: "silent",
    label: "Silent",
    icon: "clock",
    badge: "badge wait",
    about: "Has not reported for 60 s. It has crashed, or may still serve old flags.",
  },
  {
    name: "unconfirmed",
    label: "Unconfirmed",
    icon: "minus",
    badge: "badge",
    about: "Does not report revisions: OFREP, flagd, Unleash and SDKs with reporting off.",
  },
  { name: "current", label: "Current", icon: "check", badge: "badge live", about: "Serves the last change." },
];

const pageSize = 1000;

const span = (ms: string | undefined) => formatSpan(Number(ms ?? 0) / 1000);

const sdkOf = (c: ClientJson) => [c.sdk || c.protocol, c.sdkVersion].filter(Boolean).join(" ");

const searchText = (c: ClientJson) => [c.name, c.applicationVersion, sdkOf(c), c.via, c.address, c.tokenName].join(" ").toLowerCase();

function ClientRow({ client: c }: { client: ClientJson }) {
  const state = states.find((s) => s.name === c.state);
  const details = [
    c.applicationVersion && `version ${c.applicationVersion}`,
    c.tokenName && `key ${c.tokenName}`,
    c.address,
    (c.connections ?? 0) > 1 && `${c.connections} streams`,
  ];
  return (
    <tr>
      <th scope="row">
        <bdi>{c.name}</bdi>
        <span class="muted detail">{details.filter(Boolean).join(", ")}</span>
      </th>
      <td>
        <span class={state?.badge ?? "badge"}>
          {state && <Icon name={state.icon} />}
          {state?.label ?? c.state}
        </span>
        <span class="muted detail">{c.reason}</span>
      </td>
      <td class="who">{sdkOf(c)}</td>
      <td class="num who">{c.epoch && (c.state === "current" ? "none" : span(c.lagMs))}</td>
      <td class="num">{span(c.heardMs)}&nbsp;ago</td>
    </tr>
  );
}

function ClientList({
  list: { clients = [], counts = {}, partial = [] },
  loadMore,
}: {
  list: ListClientsResponseJson;
  loadMore: () => void;
}) {
  const text = query.value.get("find") ?? "";
  const only = states.find((s) => s.name === query.value.get("only"));
  const words = text.toLowerCase().split(/\s+/);
  const rows = clients.filter((c) => (!only || c.state === only.name) && words.every((word) => searchText(c).includes(word)));
  const total = totalClients(counts);
  return (
    <section class="stack" aria-label="Clients">
      {partial.length > 0 && (
        <div class="note loud">
          <Icon name="warn" />
          <div>
            <b>Clients may be missing:</b> {partial.join("; ")}.
          </div>
        </div>
      )}
      <div class="filters">
        <form class="find" role="search" aria-label="Clients" onSubmit={(e) => e.preventDefault()}>
          <Icon name="search" />
          <input
            id="filter"
            type="search"
            aria-label="Filter clients"
            placeholder="Application, SDK, key or address"
            value={text}
            onInput={(e) => navigate(href({ find: e.currentTarget.value || undefined }), true)}
          />
        </form>
        <nav class="seg" aria-label="States">
          <a href={href({ only: undefined })} aria-current={only ? undefined : "true"}>
            All <span class="muted">{total.toLocaleString("en")}</span>
          </a>
          {states.map((s) => (
            <a key={s.name} href={href({ only: s.name })} aria-current={s === only ? "true" : undefined}>
              {s.label} <span class="muted">{(counts[s.name] ?? 0).toLocaleString("en")}</span>
            </a>
          ))}
        </nav>
      </div>
      {only && <p class="small muted">{only.about}</p>}
      {rows.length === 0 ? (
        <div class="empty">
          <h2>{total === 0 ? `No client of ${currentEnv()} is known` : "No clients match this filter"}</h2>
          <p class="muted">
            {total === 0 ? "Applications appear here while they are connected." : "Try another state or fewer search terms."}
          </p>
        </div>
      ) : (
        <div class="scroll" role="region" tabIndex={0} aria-label="List of clients">
          <table class="table client-table">
            <thead>
              <tr>
                <th scope="col">Client</th>
                <th scope="col">State</th>
                <th scope="col" class="who">
                  SDK
                </th>

                <th scope="col" class="num who">
                  Lag
                </th>
                <th scope="col" class="num">
                  Last heard
                </th>
              </tr>
            </thead>
            <tbody>
              {rows.map((c) => (
                <ClientRow key={c.name} client={c} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {total > clients.length && (
        <p class="inline small">
          {clients.length.toLocaleString("en")} of {counted(total, "client")} are loaded, starting with those that are not current.
          <button class="btn" type="button" onClick={loadMore}>
            Load more
          </button>
        </p>
      )}
    </section>
  );
}

function UnknownKeys({ env }: { env: string }) {
  const { known, error } = usePolled(() => api.read("UsageService/List", { environment: env, include: ["unknown-keys"] }), env, {
    intervalMs: 10_000,
  });
  const keys = known?.unknownKeys ?? [];
  return keys.length === 0 && !error ? null : (
    <section class="stack" aria-labelledby="unknown-keys">
      <h2 id="unknown-keys">Unknown flag keys</h2>
      <ErrorMessage text={error && `Unknown keys could not be loaded. ${error}`} />
      <Gaps coverage={known?.coverage} />
      {keys.length > 0 && (
        <p class="small muted">In the last 24 hours, applications evaluated these keys and got the default in their code.</p>
      )}
      {keys.length > 0 && (
        <div class="scroll" role="region" tabIndex={0} aria-label="List of unknown flag keys">
          <table class="table client-table">
            <thead>
              <tr>
                <th scope="col">Key</th>
                <th scope="col">Applications</th>
                <th scope="col" class="num who">
                  Evaluations
                </th>
                <th scope="col" class="num">
                  Last used
                </th>
              </tr>
            </thead>
            <tbody>
              {keys.map((k) => (
                <tr key={k.key}>
                  <th scope="row">
                    {k.hidden ? <a href={screen({ flag: k.key, tab: "settings" })}>{k.key}</a> : <bdi>{k.key}</bdi>}
                    {k.hidden && <span class="muted detail">not available to client-side SDKs</span>}
                  </th>
                  <td>{k.applications?.map((a) => a.application).join(", ")}</td>
                  <td class="num who">{Number(k.evaluations ?? 0).toLocaleString("en")}</td>
                  <td class="num">
                    <Ago at={k.lastUsed} /> ago
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}

export function Clients() {
  const env = currentEnv();
  const [limit, setLimit] = useState(pageSize);
  const { known, error } = usePolled(() => api.read("DeliveryService/ListClients", { environment: env, limit }), env, {
    intervalMs: 2000,
    version: limit,
  });
  const renderList = () => {
    if (error) {
      return <ErrorMessage text={`Clients could not be loaded. ${error}`} />;
    }
    if (known) {
      return <ClientList list={known} loadMore={() => setLimit(limit + pageSize)} />;
    }
    return <Skeleton />;
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>Applications</h1>
          <p>The SDKs and edges of {env}, and whether they serve its last change. Browsers are not listed individually.</p>
        </div>
        <a class="btn primary" href={screen({ connect: "" })}>
          <Icon name="plus" />
          Connect an application
        </a>
      </div>
      <ScreenTabs />
      <div class="stack wide">
        {renderList()}
        <UnknownKeys env={env} />
      </div>
    </>
  );
}
