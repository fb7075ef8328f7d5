// An HTTP server plays AWS Lambda, and does not count requests.
import { createServer } from 'node:http';
import serverlessExpress from '@codegenie/serverless-express';
import express from 'express';
import { Client } from 'hoistflags';
import { address, options, STATUSES, user } from './cases.js';

const flags = await Client.open(options);
const app = express();
app.use(flags.middleware());
app.get('/:name', ({ params: { name } }, response) => {
  flags.boolean(name, false, user);
  if (name === 'exception') throw new Error('a bug');
  if (name === 'redirect') response.redirect('/ok');
  else response.sendStatus(STATUSES[name] ?? 200);
});

const adapter = serverlessExpress({ app });
export const handler = async (event, context) => {
  await flags.waitCurrent().catch(console.warn);
  return adapter(event, context).finally(() => flags.flush());
};

createServer(async ({ method, url, headers }, response) => {
  const [rawPath, rawQueryString] = url.split('?');
  const result = await handler({ version: '2.0', rawPath, rawQueryString, headers, requestContext: { http: { method } } }, {});
  response.writeHead(result.statusCode).end();
}).listen(address);
process.once('SIGTERM', () => flags.close().finally(() => process.exit()));
