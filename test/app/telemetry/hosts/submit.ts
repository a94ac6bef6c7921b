// Runs tasks in memory, each for a request that the application's own tracer covers, and exports their spans.
import { agent, capability, connect } from 'muster';
import { requireHost } from '../../../support/tracing-hosts/hosts.js';

const { settings, tasks = 1, closesAnother = false } = JSON.parse(process.argv[2]!);
const { trace } = require('@opentelemetry/api') as typeof import('@opentelemetry/api');

async function main(): Promise<void> {
  const another = closesAnother ? await connect({ memory: true, settings }) : undefined;
  const client = await connect({ memory: true, settings });
  await another?.close();
  const running = await agent(
    'worker',
    capability('job').handle(() => 'done'),
  ).start(client);
  for (let n = 0; n < tasks; n++)
    await trace.getTracer('shop').startActiveSpan('request', async (span) => {
      await client.result(await client.submit('job', {}));
      span.end();
    });
  await running.stop();
  await client.close();
  if (process.env.SENTRY_TRACES_SAMPLE_RATE) await requireHost('@sentry/node').flush();
}

void main();
