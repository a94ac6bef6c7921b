// A budget outlives its tasks, and an idempotency key gives a later root the same id.
import { agent, capability, connect } from '../../../../src/index.js';
import { eventually } from '../../../support/eventually.js';

it('gives a new budget to a root that reuses the key of an expired one', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_RETENTION_MS: 1000 } });
  const pay = capability('pay').handle((_, context) => context.spend({ usd: 1 }));
  const ann = await agent('ann', [pay]).start(client);
  const submit = (usd: number) => client.submit('pay', {}, { idempotencyKey: 'report', budget: { usd } });
  try {
    const first = await submit(1);
    expect(await client.result(first)).toEqual({ usd: 0 });
    await eventually(
      () => client.task(first),
      (task) => task === undefined,
    );
    expect(await client.result(await submit(3))).toEqual({ usd: 2 });
  } finally {
    await ann.stop();
    await client.close();
  }
});
