// The preload of an application with Sentry. It reports only errors, unless SENTRY_TRACES_SAMPLE_RATE is set.
const { requireHost, sharePinnedApi } = require('./install.cjs');

sharePinnedApi();

const { SENTRY_DSN: dsn, SENTRY_TRACES_SAMPLE_RATE: rate } = process.env;
// Sentry instruments libraries only if the rate is among the options.
requireHost('@sentry/node').init({
  dsn,
  tracesSampleRate: rate === undefined ? undefined : Number(rate),
  // From version 11 on, Sentry is a tracer provider only with this option.
  enableOpenTelemetrySetup: process.env.SENTRY_AS_PROVIDER !== 'off',
});
