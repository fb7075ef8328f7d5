// The Node application of the benchmark; see `application` in ../measure.go. The argument is the SDK's entry point.
import { createInterface } from 'node:readline';

const { Client } = await import(process.argv[2]);
const user = { targetingKey: 'user0-00250000', country: 'DE' };
const began = performance.now();
const client = await Client.open({ addr: process.env.HOIST_ADDR, token: process.env.HOIST_TOKEN, startTimeoutMs: 120_000 });
client.on('CHANGED', () => {}); // as the OpenFeature provider does
client.boolean('f0', false, user);
console.log('start', performance.now() - began);

function watch() {
  let [on, f0, before] = [undefined, undefined, performance.now()];
  return setInterval(() => {
    const [nextOn, nextF0, now] = [client.boolean('switch', true, user), client.boolean('f0', false, user), performance.now()];
    if (now - before > 3) console.log('pause', now - before);
    if (nextOn !== on) console.log(nextOn ? 'on' : 'off', performance.timeOrigin + now);
    if (nextF0 !== f0) console.log('f0', Number(nextF0));
    [on, f0, before] = [nextOn, nextF0, now];
  }, 1);
}

function timeBatch(size) {
  const began = performance.now();
  for (let i = 0; i < size; i++) if (!client.boolean('f0', false, user)) throw new Error('f0 is off');
  console.log('evaluation', ((performance.now() - began) * 1e6) / size);
}

let timer;
for await (const command of createInterface(process.stdin)) {
  if (command === 'watch') timer = watch();
  else for (let batch = 0; batch < 20; batch++) timeBatch(100_000);
}
clearInterval(timer);
await client.close();
