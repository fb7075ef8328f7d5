import * as Sentry from "@sentry/nextjs";

if (location.search.includes("sentry")) {
  Sentry.init({ dsn: `http://key@${location.host}/1`, tracesSampleRate: 0, sendClientReports: false, beforeSend: () => null });
}

export const onRouterTransitionStart = Sentry.captureRouterTransitionStart;
