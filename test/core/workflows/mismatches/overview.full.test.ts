// What the overview, `muster task why` and the metrics report after a deployment that does not fit running workflows.
import { type Offer, workflow } from 'muster';
import { storeReader } from '../../../../src/app/stores.js';
import { metricsOf } from '../../../../src/app/telemetry/metrics-endpoint.js';
import { reportMismatches } from '../../../../src/core/workflows/histories/report-mismatch.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { DAY, offer, result, start, stopAgents, useManualWorld, why, world } from '../../worker/manual-workflows.js';

useManualWorld();

const needs = async () =>
  overviewOf(await world.until(new FleetReader().read(storeReader(world.client.instance)))).needs;
const pay = (id: string) => world.client.workflows.send(id, 'paid', true);

async function deploy(...offers: Offer[]): Promise<void> {
  await stopAgents();
  await offer(...offers);
  await world.advance(5000);
}

const order = (step: string, options = {}) =>
  workflow(
    'order',
    async (_, flow) => {
      await flow.step(step, () => step);
      return flow.event('paid');
    },
    options,
  );

describe('a mismatch that ran', () => {
  it('is reported for a day, also after the workflows have completed', async () => {
    await offer(order('charge'));
    const ids = [await start('order'), await start('order')];
    await deploy(order('charge card', { strict: false }));
    ids.push(await start('order'));
    for (const id of ids) await pay(id).then(() => result(id));
    expect(await needs()).toMatchObject([
      {
        kind: 'workflow_mismatch',
        title: '2 workflows of order continued on code that does not fit their histories',
        detail: `${ids[1]}: step 'charge card' is new, and comes before steps that have already run; the code no longer reaches the recorded step 'charge'`,
        note: expect.stringMatching(/flow\.patched\(\).*'previous'.*docs\/guides\/changes\.md/),
        task: ids[1],
        command: 'muster workflow check FILE',
      },
    ]);
    await stopAgents();
    await world.advance(DAY);
    expect(await needs()).toEqual([]);
  });

  it('costs one write for 1,000 steps, and is recorded after an outage of Redis', async () => {
    await offer(order('charge'));
    const of = { workflow: await start('order'), workflow_type: 'order' };
    const { instance } = world.client;
    const metrics = await world.until(metricsOf(instance));
    const add = jest.spyOn(instance.ports.mismatches, 'add');
    add.mockRejectedValueOnce({ code: 'STORE_UNAVAILABLE' });
    for (let i = 0; i < 1000; i++) reportMismatches(instance, of, [{ kind: 'behind', step: `audit ${i}` }], false);
    await world.advance(1000);
    expect(add).toHaveBeenCalledTimes(2);
    expect(await needs()).toMatchObject([{ count: 1, detail: expect.stringContaining("'audit 0'") }]);
    expect(await world.until(metrics.metrics())).toContain(
      'muster_workflow_mismatches_total{workflow_type="order",kind="behind",outcome="continued"} 1000',
    );
  });
});

it('reports held workflows until they continue', async () => {
  await offer(order('charge', { strict: true }));
  const ids = [await start('order'), await start('order')];
  await deploy(order('charge card', { strict: true }));
  for (const id of ids) await pay(id);
  await world.advance(60_000);
  const [held, ...others] = await needs();
  expect([held, others]).toMatchObject([
    {
      kind: 'workflow_held',
      title: '2 workflows of order are held because the code has changed: WORKFLOW_HELD',
      detail: expect.stringContaining("step 'charge card'"),
    },
    [],
  ]);
  expect(ids).toContain(held!.task);
  expect((await why(ids[0]!)).sentence).toMatch(
    /^Deferred until .* \(WORKFLOW_HELD\), which does not count as a failed attempt; .*'charge card'.*flow\.patched\(\)/,
  );
  await deploy(order('charge', { strict: true }));
  for (const id of ids) await result(id);
  expect(await needs()).toEqual([]);
});

describe('a missing version', () => {
  const [first, second] = [order('charge'), order('charge', { version: '2' })];

  it('is reported while its workflows still wait, and until an agent has it', async () => {
    await offer(first);
    const ids = [await start('order'), await start('order'), await start('order')];
    await pay(ids[2]!).then(() => result(ids[2]!));
    await deploy(second);
    await start('order');
    const expected = {
      kind: 'version_missing',
      title: "No agent offers version '1' of order, which 2 unfinished workflows need",
      detail: `${ids[0]} started on version '1', and agents offer only '2'`,
    };
    expect(await needs()).toMatchObject([expected]);
    await pay(ids[1]!);
    await world.advance(600_000);
    expect(await needs()).toMatchObject([expected]);
    expect((await why(ids[1]!)).sentence).toMatch(/^Deferred until .*WORKFLOW_VERSION_UNAVAILABLE.*'previous'/);
    await offer(order('charge', { version: '2', previous: [first] }));
    expect(await needs()).toEqual([]);
  });

  it('is no longer reported once its workflows are cancelled', async () => {
    await offer(first);
    const ids = [await start('order'), await start('order')];
    await deploy(second);
    for (const [i, id] of ids.entries()) {
      expect(await needs()).toMatchObject([{ count: 2 - i, task: id }]);
      await world.until(world.client.cancel(id));
      await world.advance(5000);
    }
    expect(await needs()).toEqual([]);
  });

  it('is reported for the compensation of a workflow that has ended', async () => {
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('charge', () => 1, { undo: () => undefined });
        await flow.event('paid');
      }),
    );
    const id = await start('order');
    await deploy(second);
    await world.until(world.client.cancel(id));
    await world.advance(60_000);
    expect(await needs()).toMatchObject([{ kind: 'version_missing', count: 1 }]);
  });

  it.each([
    ['an agent with that version', first],
    ['an agent that publishes no versions', { ...first, record: { ...first.record, workflow_versions: undefined } }],
  ])('is not reported while %s is live', async (_, old) => {
    await offer(old);
    await start('order');
    await offer(second);
    await world.advance(60_000);
    expect(await needs()).toEqual([]);
  });

  it('is not reported if no agent offers the workflow', async () => {
    await offer(first);
    await start('order');
    await deploy(workflow('other', () => 1));
    expect(await needs()).toEqual([]);
  });

  it('is that of the receiver after a handoff', async () => {
    const triage = (version: string) =>
      workflow(
        'triage',
        async (_, flow) => {
          await flow.step('read', () => 1);
          await flow.context.handOff('order', { reason: 'an order' });
        },
        { version },
      );
    await offer(triage('1'), first);
    const id = await start('triage');
    await deploy(triage('2'), first);
    expect(await needs()).toEqual([]);
    await deploy(triage('2'), second);
    expect(await needs()).toMatchObject([{ kind: 'version_missing', capability: 'order', task: id }]);
  });
});
