import { Client } from 'hoistflags';
import { options } from './cases.js';

export const flags = await Client.open(options);
flags.countHttpRequests();
setInterval(() => {}, 60_000); // keeps the process alive, like a periodic job

export function exitOnSignal(server) {
  const exit = () => flags.close().finally(() => process.exit());
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => {
      server.close(exit);
      setTimeout(exit, 5000); // the limit for open requests, streams and WebSockets
    });
  }
}
