// The screenshot of a trace, in a private Jaeger.
import { setTimeout as sleep } from 'node:timers/promises';
import { agent, capability, connect } from 'muster';
import { startJaeger } from '../../install/jaeger.cjs';

/** A run in which `test` fails twice and is replayed, with the references of the last task. */
export async function trace(page, path) {
  const jaeger = await startJaeger();
  try {
    const traceId = await runPipeline(jaeger.collectorUrl);
    await page.setViewportSize({ width: 1100, height: 1200 });
    await page.goto(`${jaeger.url}/trace/${traceId}`);
    // Widens the column of the spans' names.
    const edge = await page.locator('[class*="Resizer--dragger"]').boundingBox();
    await page.mouse.move(edge.x + 1, edge.y + 10);
    await page.mouse.down();
    await page.mouse.move(410, 300, { steps: 5 });
    await page.mouse.up();
    await page.getByText('deploy', { exact: true }).last().click();
    await page.getByText('References').click();
    await page.mouse.move(0, 0);
    const first = await page.locator('.span-row').first().boundingBox();
    const last = await page.locator('.detail-row').boundingBox();
    await page.screenshot({ path, clip: { ...first, height: last.y + last.height - first.y } });
  } finally {
    jaeger.stop();
  }
}

/** Resolves to the id of the run's trace, once its spans are exported. */
async function runPipeline(collectorUrl) {
  const test = capability('test', { retry: { max_attempts: 2, base_ms: 100 } });
  let failuresLeft = 2;
  const handlers = [
    capability('build').handle(() => sleep(400)),
    capability('lint').handle(() => sleep(250)),
    test.handle(async () => {
      await sleep(300);
      if (failuresLeft-- > 0) throw new Error('The test database is unavailable');
    }),
    capability('deploy').handle(() => sleep(350)),
  ];
  const settings = {
    MUSTER_LOG_LEVEL: 'silent',
    MUSTER_TRACES: 'jaeger',
    MUSTER_JAEGER_ENDPOINT: collectorUrl,
    OTEL_SERVICE_NAME: 'muster-ci',
  };
  const client = await connect({ memory: true, settings });
  const ci = await agent('ci', handlers, { concurrency: 2 }).start(client);
  try {
    const { id } = await client.run({
      name: 'Release 2.4',
      tasks: [
        { key: 'build', capability: 'build' },
        { key: 'lint', capability: 'lint' },
        { key: 'test', capability: 'test', after: ['build'] },
        { key: 'deploy', capability: 'deploy', after: ['test', 'lint'] },
      ],
    });
    await client.runOutcome(id);
    // The pause shows the replay apart from the retry.
    await sleep(500);
    await client.deadLetters.replay({ capability: 'test' });
    await client.result(`${id}.deploy`);
    const { traceparent } = await client.task(`${id}.deploy`);
    return traceparent.split('-')[1];
  } finally {
    await ci.stop();
    await client.close();
  }
}
