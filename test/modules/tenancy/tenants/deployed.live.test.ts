// The erasure of a tenant with the shipped logins.
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { DeployedWorld } from '../../../support/deployed-world.js';

it("reports the queues that the operator's login may not read as one problem", async () => {
  const w = await DeployedWorld.open();
  try {
    const operator = await w.connect('operator');
    await operator.submit('job', {}, { tenant: 'acme' });
    const { problems } = await (await startErasure(operator.instance, 'acme', { dryRun: true, actor: 'test' })).ended;
    expect(problems).toEqual([
      { what: expect.stringMatching(/^\d+ queues could not be read/), next: expect.stringContaining('of a manager') },
    ]);
  } finally {
    await w.close(/access to queue/);
  }
}, 120_000);
