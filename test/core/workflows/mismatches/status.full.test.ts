// `muster status` after deployments that do not fit running workflows, on real servers.
import { workflow } from '../../../../src/index.js';
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type Settings, world } from '../../../support/world.js';

const code = (name: string, step: string, options = {}) =>
  workflow(
    name,
    async (_, flow) => {
      await flow.step(step, () => step);
      return flow.event('paid');
    },
    options,
  );

async function deployAndAsk(settings: Settings): Promise<void> {
  const w = await world({ settings });
  try {
    const { client } = w;
    const names = ['order', 'refund', 'renewal'];
    const [old] = await Promise.all([
      w.join(
        'old',
        names.map((name) => code(name, 'charge')),
      ),
      w.manager(),
    ]);
    const [order, refund, renewal] = await Promise.all(names.map(async (name) => (await client.submit(name)).id));
    for (const task of [order, refund, renewal]) await w.until('task.suspended', { task: task! });
    await old.stop();
    await w.join('new', [
      code('order', 'pay\u001b[2J', { strict: false }),
      code('refund', 'pay', { strict: true }),
      code('renewal', 'charge', { version: '2' }),
    ]);
    for (const id of [order, refund]) await client.workflows.send(id!, 'paid', true);
    const { out } = await eventually(
      () => muster(['status'], environmentOf(w)),
      ({ out }) => out.startsWith('3 items need attention.'),
    );
    expect(out).toContain(`1 workflow of order continued on code that does not fit its history\n  ${order}: step 'pay`);
    expect(out).toContain(`1 workflow of refund is held because the code has changed: WORKFLOW_HELD\n  ${refund}: `);
    expect(out).toContain(`No agent offers version '1' of renewal, which 1 unfinished workflow needs\n  ${renewal} `);
    expect(out).not.toContain('\u001b');
  } finally {
    await w.close();
  }
}

describeWithPostgres('with PostgreSQL', () => {
  it('reports a mismatch, a held workflow and a missing version', async () =>
    deployAndAsk({ MUSTER_POSTGRES_URL: await postgresUrl() }));
});
