// The preload of an application with OpenTelemetry's automatic instrumentation. hostOptions() sets its variables.
const { requireHost, sharePinnedApi } = require('./install.cjs');

sharePinnedApi();

const { OTEL_EXPORTER_OTLP_ENDPOINT: collector, OTEL_NODE_RESOURCE_DETECTORS: detectors } = process.env;
// The defaults would contact port 4318 and the metadata services of clouds.
if (!collector?.startsWith('http://127.0.0.1:') || detectors !== 'none')
  throw new Error('Start this host with the variables of hostOptions()');
requireHost('@opentelemetry/auto-instrumentations-node/register');
