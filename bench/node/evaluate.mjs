// The Node SDK beside the official ones of LaunchDarkly, Unleash and GrowthBook: make bench-node
//
// Each has the flags and users of bench/gosdk. The others count nothing; hoist follows a real server, with default settings and a rollout.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { GrowthBookClient } from '@growthbook/growthbook';
import launchDarkly from '@launchdarkly/node-server-sdk';
import { LaunchDarklyProvider } from '@launchdarkly/openfeature-node-server';
import { OpenFeature } from '@openfeature/server-sdk';
import { InMemStorageProvider, Unleash } from 'unleash-client';
import { Client } from '../../sdk/node/dist/src/index.js';
import { HoistProvider } from '../../sdk/node/dist/src/openfeature.js';
import { COUNTRIES, median, range, SHAPES, withHoist } from './common.mjs';

const WARM_UP_ROUNDS = 10;
const ROUNDS = 21;
const ROUND_MS = 10;
const MEMBERS = range(10_000).map((i) => `user-${i}`);
const USERS = MEMBERS.filter((_, i) => i % 50 === 49);
/** Of the five rules, the last matches. */
const FLAGS = ['static', 'five-rules', 'split', 'segment'];
const ROLLING = 'flag-0';

/** Returns pairs of key and definition, with 1,000 further flags. */
const withOthers = (flags, other) => [...Object.entries(flags), ...range(1000).map((i) => [`flag-${i}`, other])];

const hoistContext = (targetingKey) => ({ targetingKey, plan: 'pro', country: 'NL', age: 30, beta: true });

/** A row is one way to call an SDK. `call` returns a flag's value for a user, and `around` runs a round of calls. */
const row = (sdk, context, call, around = (round) => round()) => ({ sdk, context, call, around });

function plainRows(sdk, newContext, evaluate) {
  const known = newContext(USERS.at(-1));
  return [row(sdk, 'reused', (key) => evaluate(key, known)), row(sdk, 'new', (key, user) => evaluate(key, newContext(user)))];
}

async function openFeatureRow(sdk, provider) {
  await OpenFeature.setProviderAndWait(sdk, provider);
  const client = OpenFeature.getClient(sdk);
  return row(sdk, 'new, through OpenFeature', (key, user) => client.getBooleanValue(key, false, hoistContext(user)));
}

async function hoistRows(server, client) {
  const inRequest = (round) => client.countRequest(round); // the scope that the middleware opens too
  inRequest(() => {});
  await client.flush();
  await server.run(`rollout start ${ROLLING} --hold 24h`);
  const label = () => inRequest(() => client.booleanDetails(ROLLING, false, hoistContext('ann')).label);
  while (!label()) await sleep(10);
  assert.match(label(), /\+requests$/);
  return [
    ...plainRows('hoist', hoistContext, (key, context) => client.boolean(key, false, context)),
    row('hoist', 'new, in a request', (key, user) => client.boolean(key, false, hoistContext(user)), inRequest),
    await openFeatureRow('hoist', new HoistProvider(client)),
  ];
}

async function launchDarklyRows() {
  const data = new launchDarkly.integrations.TestData();
  const rules = COUNTRIES.map((country) => ({
    id: country,
    variation: 0,
    clauses: [{ attribute: 'country', op: 'in', values: [country] }],
  }));
  const flags = {
    static: { fallthrough: { variation: 0 } },
    'five-rules': { rules },
    split: {
      fallthrough: {
        rollout: {
          variations: [
            { variation: 0, weight: 50_000 },
            { variation: 1, weight: 50_000 },
          ],
        },
      },
    },
    segment: { rules: [{ id: 'members', variation: 0, clauses: [{ attribute: '', op: 'segmentMatch', values: ['members'] }] }] },
  };
  await data.usePreconfiguredSegment({ key: 'members', version: 1, included: MEMBERS });
  for (const [key, flag] of withOthers(flags, {})) {
    await data.usePreconfiguredFlag({ key, on: true, salt: 'salt', variations: [true, false], fallthrough: { variation: 1 }, ...flag });
  }
  const provider = new LaunchDarklyProvider('bench', { updateProcessor: data.getFactory(), sendEvents: false, diagnosticOptOut: true });
  const throughOpenFeature = await openFeatureRow('LaunchDarkly', provider);
  const client = provider.getClient();
  const newContext = (key) => ({ kind: 'user', key, plan: 'pro', country: 'NL', age: 30, beta: true });
  return [...plainRows('LaunchDarkly', newContext, (key, context) => client.boolVariation(key, context, false)), throughOpenFeature];
}

async function unleashRows(server) {
  const among = (contextName, values) => ({ name: 'default', constraints: [{ contextName, operator: 'IN', values }] });
  const flags = {
    static: [],
    'five-rules': COUNTRIES.map((country) => among('country', [country])),
    split: [{ name: 'flexibleRollout', parameters: { rollout: '50', stickiness: 'userId', groupId: 'split' } }],
    segment: [among('userId', MEMBERS)],
  };
  const data = withOthers(flags, []).map(([name, strategies]) => ({ name, enabled: true, strategies }));
  // It demands a URL, and without an interval never asks it.
  const offline = { url: server.addr, refreshInterval: 0, disableMetrics: true, storageProvider: new InMemStorageProvider() };
  const client = new Unleash({ appName: 'bench', bootstrap: { data }, ...offline });
  await new Promise((resolve) => client.once('ready', resolve));
  const newContext = (userId) => ({ userId, properties: { plan: 'pro', country: 'NL', age: 30, beta: 'true' } });
  return plainRows('Unleash', newContext, (key, context) => client.isEnabled(key, context));
}

function growthBookRows() {
  const flags = {
    static: { defaultValue: true },
    'five-rules': { defaultValue: false, rules: COUNTRIES.map((country) => ({ condition: { country }, force: true })) },
    split: { defaultValue: false, rules: [{ coverage: 0.5, hashVersion: 2, force: true }] },
    segment: { defaultValue: false, rules: [{ condition: { id: { $in: MEMBERS } }, force: true }] },
  };
  const client = new GrowthBookClient().initSync({ payload: { features: Object.fromEntries(withOthers(flags, { defaultValue: false })) } });
  const newContext = (id) => ({ attributes: { id, plan: 'pro', country: 'NL', age: 30, beta: true } });
  return plainRows('GrowthBook', newContext, (key, context) => client.isOn(key, context));
}

/** Returns the number of users who get true. */
async function callForUsers({ call }, key) {
  let served = 0;
  for (const user of USERS) {
    const value = call(key, user);
    if (typeof value === 'boolean' ? value : await value) served++; // LaunchDarkly and OpenFeature return promises
  }
  return served;
}

/** Checks the results, so that no SDK is fast by being wrong. */
async function check(row, key) {
  const fraction = (await callForUsers(row, key)) / USERS.length;
  const isRight = key === 'split' ? row.context === 'reused' || Math.abs(fraction - 0.5) < 0.15 : fraction === 1;
  assert.ok(isRight, `${row.sdk}, ${row.context}: ${key} is true for ${fraction} of the users`);
}

/** Returns the nanoseconds of the thread's CPU time for one call. The process's would include the compilers. */
async function measure(row, key) {
  let calls = 0;
  const [began, usage] = [performance.now(), process.threadCpuUsage()];
  await row.around(async () => {
    for (; calls === 0 || performance.now() - began < ROUND_MS; calls += USERS.length) await callForUsers(row, key);
  });
  const { user, system } = process.threadCpuUsage(usage);
  return ((user + system) * 1000) / calls;
}

async function compare(server) {
  const client = await Client.open(server.options);
  const hoist = await hoistRows(server, client);
  const rows = [...hoist, ...(await launchDarklyRows()), ...(await unleashRows(server)), ...growthBookRows()];
  for (const row of rows) for (const key of FLAGS) await check(row, key);
  const constant = { metadata: { name: 'constant' }, resolveBooleanEvaluation: () => Promise.resolve({ value: true }) };
  rows.push(await openFeatureRow('a provider that returns a constant', constant));

  const table = rows.map((row) => FLAGS.map((key) => ({ row, key, times: [] })));
  const rolling = { row: hoist[2], key: ROLLING, times: [] };
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++) {
    for (const { row, key, times } of [...table.flat(), rolling]) {
      await new Promise(setImmediate); // lets the stream be read
      times.push(await measure(row, key));
    }
  }
  const format = ({ times }) => Math.round(median(times.slice(WARM_UP_ROUNDS))).toLocaleString('en');
  console.log(`| Node ${process.versions.node} | context | ${FLAGS.join(', ns | ')}, ns |\n|---|---|${'--:|'.repeat(FLAGS.length)}`);
  for (const [i, { sdk, context }] of rows.entries()) console.log(`| ${sdk} | ${context} | ${table[i].map(format).join(' | ')} |`);
  console.log(`\nIn a request, the flag of the running rollout takes ${format(rolling)} ns.`);
  await OpenFeature.close();
  await client.close();
}

const segment = { rules: [{ id: 'members', if: [{ operator: 'segment', values: ['members'] }], then: { variant: 'on' } }] };
await withHoist(withOthers({ ...SHAPES, segment }, {}), compare, [{ key: 'members', include: MEMBERS }]);
