import { Readable } from 'node:stream';
import Koa from 'koa';
import { address, HandledError, STATUSES, streamLines, user, work } from './cases.js';
import { exitOnSignal, flags } from './flags.js';

const app = new Koa();
app.use((context, next) =>
  next().catch((error) => {
    if (!(error instanceof HandledError)) throw error;
    flags.failRequest();
    context.body = 'sorry';
  }),
);
app.use(async (context) => {
  const name = context.path.slice(1);
  flags.boolean(name, false, user);
  await work(name, context.res);
  if (name === 'redirect') return context.redirect('/ok');
  context.status = STATUSES[name] ?? 200;
  context.body = name.startsWith('stream') ? Readable.from(streamLines(name)) : name;
});
exitOnSignal(app.listen(address));
