import { serve } from '@hono/node-server';
import { Hono } from 'hono';
import { address, HandledError, STATUSES, streamLines, user, work } from './cases.js';
import { exitOnSignal, flags } from './flags.js';

const app = new Hono();
app.onError((error, context) => {
  if (!(error instanceof HandledError)) return context.text('broken', 500);
  flags.failRequest();
  return context.text('sorry');
});
app.get('/:name', async (context) => {
  const name = context.req.param('name');
  flags.boolean(name, false, user);
  await work(name, context.env.outgoing);
  if (name === 'redirect') return context.redirect('/ok');
  return context.body(name.startsWith('stream') ? ReadableStream.from(streamLines(name)) : name, STATUSES[name] ?? 200);
});
exitOnSignal(serve({ fetch: app.fetch, hostname: address.host, port: address.port }));
