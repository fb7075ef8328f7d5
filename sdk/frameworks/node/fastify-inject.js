// Passes requests through `inject`, as @fastify/aws-lambda does. The HTTP server does not count requests.
import { createServer } from 'node:http';
import Fastify from 'fastify';
import { Client } from 'hoistflags';
import { address, options, STATUSES, user, work } from './cases.js';

const flags = await Client.open(options);
const app = Fastify();
const count = flags.middleware();
app.addHook('onRequest', (request, reply, done) => count(request.raw, reply.raw, done));
app.get('/:name', async ({ params: { name } }, reply) => {
  flags.boolean(name, false, user);
  await work(name, reply.raw);
  return name === 'redirect' ? reply.redirect('/ok') : reply.code(STATUSES[name] ?? 200).send(name);
});

createServer(async ({ url }, response) => {
  const result = await app.inject(url);
  await flags.flush();
  response.writeHead(result.statusCode).end();
}).listen(address);
process.once('SIGTERM', () => flags.close().finally(() => process.exit()));
