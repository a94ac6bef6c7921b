// The preload of an application with Sentry. It reports only errors, unless SENTRY_TRACES_SAMPLE_RATE is set.
const { requireHost } = require('./install.cjs');

requireHost('@sentry/node').init({ dsn: process.env.SENTRY_DSN });
