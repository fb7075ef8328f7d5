import { Readable } from 'node:stream';
import Fastify from 'fastify';
import { address, HandledError, STATUSES, streamLines, user, work } from './cases.js';
import { exitOnSignal, flags } from './flags.js';

const app = Fastify();
app.setErrorHandler((error, _, reply) => {
  if (!(error instanceof HandledError)) throw error;
  flags.failRequest();
  reply.code(200).send('sorry');
});
app.get('/:name', async ({ params: { name } }, reply) => {
  flags.boolean(name, false, user);
  await work(name, reply.raw);
  if (name === 'redirect') return reply.redirect('/ok');
  return reply.code(STATUSES[name] ?? 200).send(name.startsWith('stream') ? Readable.from(streamLines(name)) : name);
});
await app.listen(address);
exitOnSignal(app.server);
