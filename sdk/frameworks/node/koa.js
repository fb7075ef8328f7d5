import { Readable } from 'node:stream';
import Koa from 'koa';
import { address, STATUSES, streamLines, user, work } from './cases.js';
import { flags } from './flags.js';

const app = new Koa();
app.use(async (context) => {
  const name = context.path.slice(1);
  flags.boolean(name, false, user);
  await work(name, context.res);
  if (name === 'redirect') return context.redirect('/ok');
  context.status = STATUSES[name] ?? 200;
  context.body = name.startsWith('stream') ? Readable.from(streamLines(name)) : name;
});
app.listen(address);
