// The Servers section of Settings: the cluster's fault tolerance and the health of each server.
import type { ClusterStatusResponseJson, StateSizeJson } from "../api/hoist/v1/cluster_pb";
import { counted } from "../shared/format";
import { Icon, formatSpan } from "../parts/basics";
import { cluster, staleSeconds, pollError, unreachableServers } from "../server/store";
import { Section } from "./settings-section";

const roles: Record<string, string> = { leader: "leader", voter: "follower", "non-voter": "non-voter", "gossip-only": "gossip only" };

const size = (bytes: number) => `${(bytes / 2 ** 30).toFixed(0)}\u00a0GiB`;

function tolerance({ clusterName, leader, quorum = 0, canLose = 0 }: NonNullable<typeof cluster.value>): string {
  const subject = `The cluster “${clusterName}”`;
  if (!leader) {
    return `${subject} has no leader, so nothing can be changed. It needs ${counted(Math.max(quorum, 1), "healthy server")}.`;
  }
  if (canLose > 0) {
    return `${subject} can lose ${counted(canLose, "server")} and still accept changes.`;
  }
  const risk = quorum === 1 ? "has one server. If it stops" : "has no server to spare. If another one stops";
  return `${subject} ${risk}, nothing can be changed, and SDKs keep serving the flags that they have.`;
}

function describeHealth(m: { health?: string; lastContactMs?: string }): string {
  if (m.health === "alive") {
    return "healthy";
  }
  if (m.lastContactMs && Number(m.lastContactMs) > 0) {
    return `unreachable for ${formatSpan(Number(m.lastContactMs) / 1000)}`;
  }
  return "unreachable";
}

function StateSize({ bytes = "0", quota = "0", quotaServer, remedy }: StateSizeJson) {
  const mebibytes = (value: string) => `${(Number(value) / 2 ** 20).toFixed(1)}\u00a0MiB`;
  if (Number(quota) === 0) {
    return <p class="muted">The state has {mebibytes(bytes)}, and no quota.</p>;
  }
  const percent = Math.floor((100 * Number(bytes)) / Number(quota));
  const use = `The state has ${mebibytes(bytes)}, ${percent}\u00a0% of its quota of ${mebibytes(quota)}`;
  if (!remedy) {
    return <p class="muted">{use}.</p>;
  }
  return (
    <p class="killed">
      {use} on {quotaServer}. Changes that would exceed it are rejected, but kills still work. To raise the quota, {remedy}.
    </p>
  );
}

export function Servers() {
  if (pollError.value) {
    return (
      <div class="empty">
        <h2>Servers</h2>
        <p>The health of the servers is unknown. {pollError.value}</p>
      </div>
    );
  }
  const status = cluster.value;
  if (!status) {
    return (
      <div class="empty">
        <h2>Servers</h2>
        <p>
          {staleSeconds.value
            ? `This server has had no contact with a quorum for ${formatSpan(staleSeconds.value)}.`
            : "This server is up to date."}
        </p>
        {unreachableServers.value > 0 && (
          <p class="killed">
            It cannot reach {counted(unreachableServers.value, "other server")}. Kills work while most of the servers are running.
          </p>
        )}
        <p class="muted">To see every server, sign in with a token for the whole cluster.</p>
      </div>
    );
  }
  return (
    <Section title="Servers" about={tolerance(status)}>
      {isUpgrading(status) && <p>An upgrade is in progress: {status.upgrade}</p>}
      {status.stateSize && <StateSize {...status.stateSize} />}
      <div class="scroll" role="region" tabIndex={0} aria-label="List of servers">
        <table class="table server-table">
          <thead>
            <tr>
              <th scope="col">Server</th>
              <th scope="col">Health</th>
              <th scope="col">Role</th>
              <th scope="col" class="num">
                Lag
              </th>
              <th scope="col" class="num">
                Disk free
              </th>
              <th scope="col" class="who">
                Version
              </th>
            </tr>
          </thead>
          <tbody>
            {[...(status.members ?? [])]
              .sort((a, b) => (a.name ?? "").localeCompare(b.name ?? "", "en", { numeric: true }))
              .map((m) => (
                <tr key={m.id}>
                  <th scope="row">{m.name}</th>
                  <td>
                    <span class={m.health === "alive" ? "verdict" : "verdict harm"}>
                      <Icon name={m.health === "alive" ? "check" : "warn"} />
                      {describeHealth(m)}
                    </span>
                  </td>
                  <td>{roles[m.role ?? ""] ?? m.role}</td>
                  <td class="num">
                    {m.health !== "alive" ? "unknown" : Number(m.lag ?? 0) === 0 ? "none" : counted(Number(m.lag), "change")}
                  </td>
                  <td class="num">
                    {Number(m.diskSize ?? 0) > 0 && (
                      <>
                        {size(Number(m.diskFree ?? 0))} <span class="who">of {size(Number(m.diskSize))}</span>
                      </>
                    )}
                  </td>
                  <td class="who">{m.version}</td>
                </tr>
              ))}
          </tbody>
        </table>
      </div>
    </Section>
  );
}

/** isUpgrading reports whether the servers run different releases, or support a state version that is not active yet. */
function isUpgrading({ clusterVersion = 0, nextVersion = 0, members = [] }: ClusterStatusResponseJson): boolean {
  return nextVersion > clusterVersion || new Set(members.map((m) => m.version).filter(Boolean)).size > 1;
}
