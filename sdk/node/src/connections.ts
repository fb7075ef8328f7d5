// Limits the reuse of pooled connections. Behind a load balancer, a connection stays with one server even after that server is cut off.
import type { Agent } from "node:http";
import type { Socket } from "node:net";

/** The sockets of all clients, which may share an agent. */
const sockets = new WeakMap<Socket, { address: string; firstUsedAt: number }>();

/** Records that a socket carries a request to this address. */
export function trackConnection(socket: Socket, address: string): void {
  if (!sockets.has(socket)) sockets.set(socket, { address, firstUsedAt: performance.now() });
}

/** Closes the agent's idle connections to an address that have reached an age. The application's other connections stay open. */
export function closeIdleConnections(agent: Partial<Agent>, address: string, ageMs: number): void {
  for (const socket of Object.values(agent.freeSockets ?? {}).flatMap((pool) => pool ?? [])) {
    const use = sockets.get(socket);
    // The event removes the socket from the pool at once. Otherwise, the agent could pick it before it has closed.
    if (use?.address === address && performance.now() - use.firstUsedAt >= ageMs) socket.destroy().emit("agentRemove");
  }
}
