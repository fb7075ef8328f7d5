import { serve } from '@hono/node-server';
import { Hono } from 'hono';
import { address, STATUSES, streamLines, user, work } from './cases.js';
import { flags } from './flags.js';

const app = new Hono();
app.get('/:name', async (context) => {
  const name = context.req.param('name');
  flags.boolean(name, false, user);
  await work(name, context.env.outgoing);
  if (name === 'redirect') return context.redirect('/ok');
  return context.body(name.startsWith('stream') ? ReadableStream.from(streamLines(name)) : name, STATUSES[name] ?? 200);
});
serve({ fetch: app.fetch, hostname: address.host, port: address.port });
