// Evaluates the flag new-checkout in process, and reports purchases:
//
//   hoist dev examples/shop
//   make -C ../.. package-node && npm install
//   HOIST_TOKEN=$(hoist token create --kind server) npm start
//   curl localhost:8081; curl -X POST localhost:8081
import { createServer } from 'node:http';
import { OpenFeature, ProviderEvents } from '@openfeature/server-sdk';
import { HoistProvider } from 'hoistflags/openfeature';

const provider = new HoistProvider({
  addr: process.env.HOIST_ADDR ?? '127.0.0.1:7700',
  token: process.env.HOIST_TOKEN,
  application: 'node-service',
  cacheFile: process.env.HOIST_CACHE, // for a start during an outage
});
await OpenFeature.setProviderAndWait(provider).catch((error) => console.warn(`starting with default flags: ${error.message}`));
const flags = OpenFeature.getClient();
flags.addHandler(ProviderEvents.ConfigurationChanged, (event) => console.log('changed:', event?.flagsChanged));

/** @type {import('node:http').RequestListener} */
const handle = async (request, response) => {
  const user = new URLSearchParams(request.url?.split('?')[1]).get('user') ?? 'ann';
  if (request.method === 'POST') {
    flags.track('purchase', { targetingKey: user }, { value: 20 });
    response.end('thank you\n');
    return;
  }
  const d = await flags.getBooleanDetails('new-checkout', false, { targetingKey: user, email: `${user}@shop.example` });
  response.setHeader('content-type', 'text/plain; charset=utf-8');
  response.end(`${user}: new checkout is ${d.value} (${d.reason}, variant ${d.variant})\n`);
};
provider.countHttpRequests(); // lets a rollout compare the requests of its variants
const server = createServer(handle);
server.listen(Number(process.env.PORT ?? 8081), '127.0.0.1', () => {
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  console.log(`listening on 127.0.0.1:${port}`);
});

// Closing sends the last events and saves the cache file.
const exit = () => OpenFeature.close().finally(() => process.exit());
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    server.close(exit);
    setTimeout(exit, 5000); // the limit for open requests
  });
}
