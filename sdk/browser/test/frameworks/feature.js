// The settings of a visit, and the flagged feature. `fault` names the place in which the feature fails.
export const { addr, token, flag, user, fault, ignore } = Object.fromEntries(new URLSearchParams(globalThis.location?.search));
export const options = { addr, token, reportErrors: true, persistEvents: false, ignoreErrors: ignore ? [ignore] : [] };
export const context = { targetingKey: user };

/** The options of Sentry, whose events are recorded and not sent. The bundler defines WITH_SENTRY. */
export const sentryOptions = {
  dsn: `http://key@${globalThis.location?.host}/1`,
  tracesSampleRate: 0,
  sendClientReports: false,
  beforeSend: () => (reach("sentry"), null),
};

/** Runs the feature's code in a place, and records that it got there. */
export function reach(place) {
  (window.reached ??= []).push(place);
  if (place === fault) throw new TypeError("the cart has no total");
  return "new";
}
