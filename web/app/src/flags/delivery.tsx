// The delivery progress of a kill: which clients have confirmed it, and which lag.
import { useEffect, useState } from "preact/hooks";
import { query, screen } from "../shared/address";
import { api } from "../server/api";
import type { ClientJson, WaitForDeliveryResponseJson } from "../api/hoist/v1/delivery_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { summarizeDelivery } from "./delivery-status";
import { counted } from "../shared/format";
import { formatSpan, Icon } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { usePolled } from "../server/polled";
import { currentEnv, flags } from "../server/store";
import { lastKill, type Write } from "./switch-actions";

/** With more keys than this, the server checks every flag that the write changed. */
const maxWaitedFlags = 1000;

const maxNamedClients = 3;

/** useDelivery polls until every client that reports revisions has confirmed the write. A failed request discards the previous result. */
function useDelivery({ env, epoch, revision, keys }: Write): { result?: WaitForDeliveryResponseJson; error?: string } {
  const [status, setStatus] = useState<{ result?: WaitForDeliveryResponseJson; error?: string }>({});
  useEffect(() => {
    const began = performance.now();
    const abort = new AbortController();
    let timer = 0;
    const check = async () => {
      const waitedMs = Math.round(performance.now() - began);
      const request = { environment: env, epoch, revision, flags: keys.length > maxWaitedFlags ? [] : keys, timeoutMs: 500, waitedMs };
      const next: typeof status = await api.read("DeliveryService/Wait", request, abort.signal).then(
        (result) => ({ result }),
        (e: unknown) => ({ error: errorText(e) }),
      );
      if (abort.signal.aborted) {
        return;
      }
      setStatus(next);
      if (!next.result || summarizeDelivery(next.result).state === "waiting") {
        timer = window.setTimeout(check, waitedMs < 60_000 ? 500 : 5000);
      }
    };
    void check();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, []);
  return status;
}

const describeClient = (c: ClientJson) => `${c.state}, ${c.reason}, last heard ${formatSpan(Number(c.heardMs ?? 0) / 1000)} ago`;

interface DeliveryProps {
  write: Write;
  /** Called when no client is left to wait for. */
  onSettled?: () => void;
}

function Progress({ write, onSettled }: DeliveryProps) {
  const { result, error } = useDelivery(write);
  const summary = result && summarizeDelivery(result);
  const current = result?.counts?.current ?? 0;
  const named = summary?.behind.slice(0, maxNamedClients) ?? [];
  const unnamed = (summary?.reporting ?? 0) - current - named.length;
  const isWaiting = summary?.state === "waiting";
  useEffect(() => {
    if (summary && summary.state !== "waiting") {
      onSettled?.();
    }
  }, [summary?.state]);
  return (
    <div class="delivery" data-state={summary?.state}>
      <p class="delivery-head" role="status">
        <Icon name={error ? "warn" : summary?.state === "confirmed" ? "check" : "clock"} />
        <span>{error ? `Delivery cannot be confirmed. ${error}` : (summary?.headline ?? "Checking the delivery…")}</span>
      </p>
      {isWaiting && summary.reporting > 0 && <progress aria-label="Clients that have confirmed" value={current} max={summary.reporting} />}
      {result && isWaiting && (
        <ul>
          {result.partial?.map((reason) => (
            <li key={reason}>Incomplete view: {reason}.</li>
          ))}
          {named.map((c) => (
            <li key={c.name}>
              <b>{c.name}</b>: {describeClient(c)}
            </li>
          ))}
          {unnamed > 0 && <li>and {unnamed.toLocaleString("en")} more</li>}
          <li class="muted">
            <a href={screen({ at: "clients", env: write.env })}>View clients</a>
          </li>
        </ul>
      )}
    </div>
  );
}

const Delivery = ({ write, onSettled }: DeliveryProps) => (
  <Progress key={`${write.env}/${write.epoch}/${write.revision}`} write={write} onSettled={onSettled} />
);

/** The last kill for which no client is left to wait for. */
let settledKill: Write | undefined;

/** isOnFlagScreen reports whether the screen is that of the only killed flag, which shows the delivery itself. */
const isOnFlagScreen = ({ env, keys }: Write) => env === currentEnv() && keys.length === 1 && keys[0] === query.value.get("flag");

/**
 * KillBanner follows the last kill that was made in this tab. While clients lag, it stays on every screen, unless it is dismissed or the
 * flags are unkilled.
 */
export function KillBanner() {
  const write = lastKill.value;
  const states = flags.value.get(write?.env ?? "");
  const killed = write?.keys.filter((key) => states?.get(key)?.killed) ?? [];
  const [seen, setSeen] = useState<Write>(); // the cache may get the kill later than this component
  useEffect(() => {
    if (killed.length > 0) {
      setSeen(write);
    } else if (seen === write) {
      lastKill.value = undefined;
    }
  }, [write, killed.length]);
  useEffect(() => {
    if (settledKill === write) {
      lastKill.value = undefined;
    }
  }, [query.value]);
  useEffect(() => () => void (lastKill.value = undefined), []); // at sign-out
  if (!write || isOnFlagScreen(write)) {
    return null;
  }
  const count = killed.length || write.keys.length;
  return (
    <section class="note kill-banner" aria-label="Delivery of the kill">
      <div>
        <b role="alert">
          {count === 1 ? `${killed[0] ?? write.keys[0]} is` : `${counted(count, "flag")} are`} killed in {write.env}.
        </b>
        <Delivery write={write} onSettled={() => (settledKill = write)} />
      </div>
      <button class="btn quiet" type="button" onClick={() => (lastKill.value = undefined)}>
        Dismiss
      </button>
    </section>
  );
}

/** CurrentEpochDelivery shows the delivery of a revision of the cluster's current epoch. */
function CurrentEpochDelivery(write: Omit<Write, "epoch">) {
  const { known, error } = usePolled(async () => (await api.read("EnvironmentService/List", {})).position?.epoch, "", { intervalMs: 5000 });
  if (error) {
    return <p>Delivery cannot be confirmed. {error}</p>;
  }
  return known ? <Delivery write={{ ...write, epoch: known }} /> : <p class="muted">Checking the delivery…</p>;
}

/** KillDelivery shows the delivery of a flag's kill, whether it came from the web UI, the CLI or a trigger. */
export function KillDelivery({ env, state }: { env: string; state: FlagStateJson }) {
  const key = state.flag?.key ?? "";
  const revision = state.exposures?.find((e) => e.owner === "kill")?.revision;
  const own = lastKill.value?.env === env && lastKill.value.keys.includes(key) ? lastKill.value : undefined;
  if (!revision || (own && !isOnFlagScreen(own))) {
    return null;
  }
  return (
    <section class="note" aria-label="Delivery of the kill">
      {own ? (
        <Delivery write={own} onSettled={() => (settledKill = own)} />
      ) : (
        <CurrentEpochDelivery env={env} revision={revision} keys={[key]} />
      )}
    </section>
  );
}
