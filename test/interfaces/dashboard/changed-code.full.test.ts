// The overview after a deployment that does not fit running workflows, in a real browser.
import { agent, connect, workflow } from 'muster';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';

const code = (name: string, step: string, options = {}) =>
  workflow(
    name,
    async (_, flow) => {
      await flow.step(step, () => step);
      return flow.event('paid');
    },
    options,
  );

describeInBrowser('changed code', () => {
  it('is reported on Now, with a link to an example', async () => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const names = ['order', 'refund', 'renewal'];
    const [http, browser, old] = await Promise.all([
      serving(client),
      openBrowser(),
      agent(
        'old',
        names.map((name) => code(name, 'charge')),
      ).start(client),
    ]);
    let current = old;
    try {
      const ids = await Promise.all(names.map(async (name) => (await client.submit(name)).id));
      await eventually(
        () => client.tasks({ states: ['suspended'] }),
        (tasks) => tasks.length === 3,
      );
      await old.stop();
      current = await agent('new', [
        code('order', '<b>pay</b>'),
        code('refund', 'pay', { strict: true }),
        code('renewal', 'charge', { version: '2' }),
      ]).start(client);
      for (const id of ids.slice(0, 2)) await client.workflows.send(id, 'paid', true);

      const { page, faults } = await visit(browser, `${http.api.url}/ui`);
      const items = ["step '<b>pay</b>' is new", '1 workflow of refund is held', "No agent offers version '1'"].map(
        (hasText) => page.getByRole('listitem').filter({ hasText }),
      );
      for (const item of items) await item.getByText('muster workflow check FILE').waitFor();
      expect(await inaccessible(page)).toEqual([]);
      await items[2]!.getByRole('link', { name: 'View an example' }).click();
      await page.waitForURL(`**/runs/${ids[2]}*`);
      expect(faults).toEqual([]);
    } finally {
      await Promise.all([browser.close(), http.stop(), current.stop()]);
      await client.close();
    }
  });
});
