// The throughput of an Express service with the middleware over without, by CPU time per request: make bench-middleware-node.
// Each configuration has its own process, because AsyncLocalStorage affects the whole process. They take turns.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';
import { createRequire } from 'node:module';
import { Client } from '../../sdk/node/dist/src/index.js';
import { record, snapshot, startFake } from '../../sdk/node/dist/test/fake.js';
import { flag } from '../../sdk/node/dist/test/helpers.js';
import { median, range, SHAPES } from './common.mjs';

const [WARM_UP_ROUNDS, ROUNDS, CONNECTIONS, REQUESTS_PER_CONNECTION] = [15, 40, 10, 100];

async function serve(addr, mode) {
  const express = createRequire(new URL('../../sdk/node/', import.meta.url))('express');
  const flags = await Client.open({ addr });
  const app = express();
  if (mode !== 'plain') app.use(flags.middleware());
  app.get('/', async (request, response) => response.json({ on: flags.boolean('f', false, { targetingKey: request.query.user }) }));
  const server = app.listen(0, '127.0.0.1', () => process.send(server.address().port));
  process.on('message', () => process.send(process.cpuUsage())).on('disconnect', () => process.exit());
}

/** Starts a service, and returns a function that measures one round, in microseconds per request. */
async function startService(fake, mode) {
  const child = fork(process.argv[1], [fake.addr, mode]);
  const label = mode === 'rollout' ? 'rollout/f+requests' : 'rollout/f';
  const mark = { case: 'progress', value: { epoch: 'e', revision: 1n } };
  const stream = await fake.accept();
  stream.send(snapshot(1n, [record({ ...flag('f'), rules: [], default: { ...SHAPES.split.default, label } })]), mark);
  setInterval(() => stream.send(mark), 2000);
  const [port] = await once(child, 'message');

  async function readCpuTime() {
    child.send('cpu');
    const [{ user, system }] = await once(child, 'message');
    return user + system;
  }
  async function sendRequests(connection) {
    for (const i of range(REQUESTS_PER_CONNECTION)) {
      const [response] = await once(get(`http://127.0.0.1:${port}/?user=${connection}-${i}`), 'response');
      if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
      await once(response.resume(), 'end');
    }
  }
  return async () => {
    const before = await readCpuTime();
    await Promise.all(range(CONNECTIONS).map(sendRequests));
    return ((await readCpuTime()) - before) / CONNECTIONS / REQUESTS_PER_CONNECTION;
  };
}

async function compare() {
  const fake = await startFake({ after() {} });
  const [plain, idle, rollout] = [await startService(fake, 'plain'), await startService(fake, 'idle'), await startService(fake, 'rollout')];
  const rounds = [];
  while (rounds.length < WARM_UP_ROUNDS + ROUNDS) rounds.push([await plain(), await idle(), await rollout()]);
  rounds.splice(0, WARM_UP_ROUNDS);
  if (!fake.reports.some(({ requests }) => requests.length > 0)) throw new Error('no requests were counted');
  const ratio = (column) => median(rounds.map((round) => round[0] / round[column])).toFixed(2);
  console.log(`| Node ${process.versions.node} | µs without the middleware | without a rollout | during a rollout |\n|---|--:|--:|--:|`);
  console.log(`| Express | ${median(rounds.map(([time]) => time)).toFixed(0)} | ${ratio(1)} | ${ratio(2)} |`);
  process.exit();
}

await (process.send ? serve(...process.argv.slice(2)) : compare());
