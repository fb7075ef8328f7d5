// A page that changes by itself when the flag new-checkout does, and reports for experiments what it showed and what people bought:
//
//   hoist dev examples/shop
//   npm install && npm start
//   open http://127.0.0.1:8082?token=TOKEN, where TOKEN is what this prints:
//   hoist token create --kind client --origin http://127.0.0.1:8082
//   then: hoist flag kill new-checkout
import { createRoot } from 'react-dom/client';
import { OpenFeature, OpenFeatureProvider, useBooleanFlagDetails } from '@openfeature/react-sdk';
import { OFREPWebProvider } from '@openfeature/ofrep-web-provider';

const asked = new URLSearchParams(location.search);
const baseUrl = asked.get('hoist') ?? 'http://127.0.0.1:7700';
const token = asked.get('token'); // of kind cli: it shows results of client-visible flags and nothing else, so a page may hold it
await OpenFeature.setContext({ targetingKey: 'ann', email: 'ann@shop.example' });
const provider = new OFREPWebProvider({ baseUrl, headers: [['Authorization', `Bearer ${token}`]] });

// For experiments. A page has all flags at once, so only it knows which of them it showed: the hook reports those.
// All attributes go along as units, since an experiment may tell people apart by any of them.
const report = (events) =>
  fetch(`${baseUrl}/api/v1/events`, {
    method: 'POST', keepalive: true, headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ sentAt: new Date(), ...events }),
  }).catch((error) => console.warn('not reported:', error.message));
OpenFeature.addHooks({
  after: ({ flagKey: flag, context }, { variant, flagMetadata }) => {
    const label = flagMetadata['hoist.label'];
    if (label) report({ exposures: [{ flag, variant, label, units: context, at: new Date() }] });
  },
});
const track = (event, context, details) =>
  report({ outcomes: [{ event, units: context, value: details?.value ?? 0, at: new Date(), id: crypto.randomUUID() }] });
OpenFeature.setProvider(Object.assign(provider, { track }));

function Checkout() {
  const { value, reason, variant } = useBooleanFlagDetails('new-checkout', false);
  return (
    <main>
      <h1>{value ? 'The new checkout' : 'The checkout you know'}</h1>
      <p>
        variant {variant ?? 'none'}, because of {reason}
      </p>
      <button onClick={() => OpenFeature.getClient().track('purchase', { value: 20 })}>Buy</button>
    </main>
  );
}

createRoot(document.getElementById('root')).render(
  <OpenFeatureProvider suspend={false}>
    <Checkout />
  </OpenFeatureProvider>,
);
