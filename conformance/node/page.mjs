// A page with OpenFeature's generic web provider, for the load balancer tests of sdk/contract. It implements the operations "start",
// "ready" and "evaluate" of sdk/spec/contract.md. It fetches flags only when the provider does so by itself.
import { createInterface } from 'node:readline';
import { EventSource } from 'eventsource';
import { OpenFeature } from '@openfeature/web-sdk';
import { OFREPWebProvider } from '@openfeature/ofrep-web-provider';

globalThis.EventSource = EventSource; // Node 20, which the contract tests use, has none

for await (const line of createInterface({ input: process.stdin })) {
  /** @type {{op: string, flag: string, options: {addr: string, token: string, context: Record<string, string>}}} */
  const { op, flag, options } = JSON.parse(line);
  if (op === 'start') {
    const { addr, token, context } = options;
    const provider = new OFREPWebProvider({ baseUrl: addr, headers: [['Authorization', `Bearer ${token}`]], cacheMode: 'disabled' });
    await OpenFeature.setProviderAndWait(provider, context);
  }
  console.log(JSON.stringify(op === 'evaluate' ? OpenFeature.getClient().getBooleanDetails(flag, false) : {}));
}
await OpenFeature.close();
