// The parts of the cases that all frameworks share.
import { once } from 'node:events';

export const options = { addr: process.env.HOIST_ADDR, token: process.env.HOIST_TOKEN, application: 'shop', startTimeoutMs: 60_000 };
export const address = { host: '127.0.0.1', port: Number(process.env.PORT) };
export const user = { targetingKey: 'ann' };
export const STATUSES = { 'not-found': 404, error: 500 };

/** The error to which an error handler responds with the status 200. */
export class HandledError extends Error {}

export const waitAtGate = (name) => fetch(`${process.env.HOIST_ADDR}/gate/${name}`, { cache: 'no-store' });

/** Does the work of a case that precedes its response. */
export async function work(name, response) {
  if (name === 'exception') throw new Error('a bug');
  if (name === 'handled-exception') throw new HandledError('a bug');
  if (name === 'caller-timeout') await Promise.all([once(response, 'close'), waitAtGate(name)]);
  if (name === 'server-timeout') await once(response.setTimeout(1), 'close');
}

/** Yields the body of a stream. */
export async function* streamLines(name) {
  yield Buffer.from('first\n');
  await waitAtGate(name);
  if (name === 'stream-left') await new Promise(() => {});
  if (name === 'stream-broken') throw new Error('a bug');
  yield Buffer.from('last\n');
}
