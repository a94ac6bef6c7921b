// A workflow that an operator has skipped or completed keeps that outcome after a loss of Redis.
import { workflow } from 'muster';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { loadSnapshot } from './snapshots.js';

jest.setTimeout(120_000);

describeWithPostgres('after a loss of Redis', () => {
  let world: DeployedWorld;
  beforeAll(async () => {
    world = await DeployedWorld.open({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await world.join('ann', [workflow('invoice', (_, flow) => flow.event('paid').then(() => 'booked'))]);
  });
  afterAll(() => world.close());

  it('a workflow does not resume', async () => {
    const client = await world.connect('operator');
    const [skipped, completed] = [await client.submit('invoice'), await client.submit('invoice')];
    for (const task of [skipped, completed])
      await eventually(
        () => client.task(task),
        (found) => found?.status === 'suspended',
      );
    await client.skip(skipped, { reason: 'written off' });
    await client.complete(completed, 'paid in cash', { reason: 'by hand' });
    await loadSnapshot(world.admin, []);
    await eventually(() => world.admin.client.instance.ports.recovery!.isComplete(), Boolean);
    expect(await client.result(completed, { timeoutMs: 10_000 })).toBe('paid in cash');
    expect(await client.outcome(skipped, { timeoutMs: 10_000 })).toMatchObject({ reason: 'skipped_by_request' });
  });
});
