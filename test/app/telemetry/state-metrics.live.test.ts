// The metrics behind the panels State storage and Checkpoint frequency, from real stores.
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import type { Exposition } from '../../../src/app/telemetry/exposition.js';
import { metricsOf } from '../../../src/app/telemetry/metrics-endpoint.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { MusterSaver } from '../../../src/integrations/langgraph/saver.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';

let w: World;
afterEach(() => w.close());

async function sample(metrics: Exposition, series: string): Promise<number | undefined> {
  const line = (await metrics.metrics()).split('\n').find((one) => one.startsWith(`${series} `));
  return line === undefined ? undefined : Number(line.slice(series.length));
}

const saveCheckpoint = (): Promise<unknown> =>
  new MusterSaver(w.client).put(
    { configurable: { thread_id: 'chat' } },
    emptyCheckpoint(),
    { source: 'input', step: -1, parents: {} },
    {},
  );

it('counts each checkpoint of workflows and graphs, and reports the memory of Redis', async () => {
  w = await world();
  await w.manager();
  const twice = workflow('twice', async (_, flow) => {
    await flow.step('one', () => 1);
    await flow.step('two', () => 2);
  });
  const ofAgent = await metricsOf((await w.join('ops', twice)).instance);
  const ofClient = await metricsOf(w.client.instance);
  await w.client.result(await w.client.submit(twice, {}));
  await saveCheckpoint();
  expect(await sample(ofAgent, 'muster_checkpoints_total{kind="workflow"}')).toBe(2);
  expect(await sample(ofClient, 'muster_checkpoints_total{kind="graph"}')).toBe(1);
  expect(await sample(ofClient, 'muster_state_storage_bytes{store="redis"}')).toBeGreaterThan(100_000);
  expect(await sample(ofClient, 'muster_state_storage_bytes{store="postgres"}')).toBeUndefined();
});

describeWithPostgres('with PostgreSQL', () => {
  it("reports the size of the installation's own tables", async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    const metrics = await metricsOf(w.client.instance);
    const series = 'muster_state_storage_bytes{store="postgres"}';
    // The first scrape creates the tables of workflows.
    await metrics.metrics();
    const before = await sample(metrics, series);
    await saveCheckpoint();
    expect(await sample(metrics, series)).toBeGreaterThan(before!);
  });
});
