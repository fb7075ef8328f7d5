import { AsyncResource } from 'node:async_hooks';
import { pipeline } from 'node:stream/promises';
import express from 'express';
import { address, HandledError, STATUSES, streamLines, user, work } from './cases.js';
import { exitOnSignal, flags } from './flags.js';

/** Calls back in the context in which it was created, like a connection pool. */
const query = AsyncResource.bind((callback) => callback());

const app = express();
app.get('/lost-callback', (_, response) => query(() => response.json(flags.boolean('lost-callback', false, user))));
app.get('/bound-callback', (_, response) => {
  const callback = () => response.json(flags.boolean('bound-callback', false, user));
  query(AsyncResource.bind(callback));
});
app.use(flags.middleware()); // must not count a request again
app.get('/:name', async ({ params: { name } }, response) => {
  flags.boolean(name, false, user);
  await work(name, response);
  if (name === 'redirect') response.redirect('/ok');
  else if (name.startsWith('stream')) await pipeline(streamLines(name), response);
  else response.sendStatus(STATUSES[name] ?? 200);
});
app.use((error, _, response, next) => {
  if (!(error instanceof HandledError)) return next(error);
  flags.failRequest();
  response.send('sorry');
});
exitOnSignal(app.listen(address));
