// A page that updates when the flag new-checkout changes, and reports exposures and purchases for experiments:
//
//   hoist dev examples/shop
//   make -C ../.. package-browser && npm install && npm start
//   open http://127.0.0.1:8082?token=TOKEN, where TOKEN is what this prints:
//   hoist token create --kind client --origin http://127.0.0.1:8082
//   then: hoist flag kill new-checkout
import { createRoot } from 'react-dom/client';
import { OpenFeature, OpenFeatureProvider, useBooleanFlagDetails, useTrack } from '@openfeature/react-sdk';
import { HoistProvider } from 'hoistflags-browser';

const query = new URLSearchParams(location.search);
const addr = query.get('hoist') ?? 'http://127.0.0.1:7700';
const token = query.get('token'); // a client token reveals only the results of client-visible flags, so a page may hold it
OpenFeature.setProvider(new HoistProvider({ addr, token }), { targetingKey: 'ann', email: 'ann@shop.example' });

function Checkout() {
  const { value, reason, variant } = useBooleanFlagDetails('new-checkout', false);
  const { track } = useTrack();
  return (
    <main>
      <h1>{value ? 'The new checkout' : 'The checkout you know'}</h1>
      <p>
        variant {variant ?? 'none'}, because of {reason}
      </p>
      <button onClick={() => track('purchase', { value: 20 })}>Buy</button>
    </main>
  );
}

createRoot(document.getElementById('root')).render(
  <OpenFeatureProvider>
    <Checkout />
  </OpenFeatureProvider>,
);
