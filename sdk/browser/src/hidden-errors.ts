// Finds the errors that a framework catches and that would reach no listener of the window. Each hook is installed once for the page.

export type Report = (error: unknown, source?: string) => void;

interface VueApp {
  config: {
    errorHandler?: (error: unknown) => void;
    throwUnhandledErrorInProduction?: boolean;
    globalProperties: { $router?: { onError(listener: Report): void } };
  };
}

interface SentryClient {
  on(
    name: "preprocessEvent",
    listener: (event: unknown, hint: { originalException?: unknown; mechanism?: { type: string } }) => void,
  ): void;
}

const page = globalThis as {
  __SENTRY__?: Record<string, { defaultCurrentScope?: { getClient(): SentryClient | undefined } } | undefined>;
  __VUE__?: boolean;
  __VUE_INSTANCE_SETTERS__?: ((instance?: { appContext: { app?: VueApp } }) => void)[];
};

export const listeners = new Set<Report>();
const report = (error: unknown): void => listeners.forEach((listener) => listener(error));

const hooked = new WeakSet<object>();
const isNew = <T extends object>(target: T | undefined): target is T => !!target && !hooked.has(target) && !!hooked.add(target);

let seesVue = false;

/** Reports whether the build has kept its calls of `console.error`. A minifier that removes the SDK's also removes a framework's. */
export function keepsLogging(): boolean {
  const log = console.error;
  let isKept = false;
  console.error = () => (isKept = true);
  console.error();
  console.error = log;
  return isKept;
}

/** The wrapper is never removed, because another library may have wrapped it since. */
function hookConsole(): void {
  const log = console.error;
  if (hooked.has(log)) return;
  hooked.add(
    (console.error = (...values: unknown[]) => {
      log.apply(console, values);
      // Angular logs "ERROR" and what it has caught. Its HttpErrorResponse is not an Error.
      values.forEach((value, i) => (value instanceof Error || values[i - 1] === "ERROR") && report(value));
    }),
  );
}

/** Sentry's handler for Angular logs past the wrapper of `console.error`, and its listener for Vue Router turns the logging off. */
function hookSentry(): void {
  for (const release of Object.values(page.__SENTRY__ ?? {})) {
    const client = release?.defaultCurrentScope?.getClient();
    if (!isNew(client)) continue;
    client.on("preprocessEvent", (_, hint) => /angular|vue/.test(hint.mechanism?.type ?? "") && report(hint.originalException));
  }
}

/** Replaces the logging of Vue and of its router. An application's own `errorHandler` stays, because Nuxt compares it. */
function hookVue(app?: VueApp): void {
  if (!isNew(app)) return;
  seesVue = true;
  if (!app.config.throwUnhandledErrorInProduction) app.config.errorHandler ??= report;
  app.config.globalProperties.$router?.onError(report);
}

/** Installs the hooks that are missing, because the page may have replaced `console.error`, or have started Sentry or Vue since. */
export function installHooks(): void {
  hookConsole();
  hookSentry();
  if (keepsLogging()) return;
  // Vue passes each component to these functions before it renders. The element leads to the application only after the first render.
  const setters = (page.__VUE_INSTANCE_SETTERS__ ??= []);
  if (isNew(setters)) setters.push((instance) => hookVue(instance?.appContext.app));
  for (const root of document.querySelectorAll("[data-v-app]")) hookVue((root as { __vue_app__?: VueApp }).__vue_app__);
}

/** Reports whether the page has a Vue whose errors reach neither the console nor a hook. */
export const missesVue = (): boolean => !!page.__VUE__ && !seesVue && !keepsLogging();
