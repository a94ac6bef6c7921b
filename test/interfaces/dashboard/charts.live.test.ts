// The Charts screen in a real browser, with the figures of real tasks.
import { agent, capability, connect } from 'muster';
import { gapsOf, stacked } from '../../../src/interfaces/dashboard/charts/model.js';
import { readLoad } from '../../../src/modules/views/overview/load.js';
import type { ChartPoint } from '../../../src/modules/views/throughput/charts/contract.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';

const MARKUP = '<b>Acme</b>';

it('stacks bars, and keeps their gaps', () => {
  const line = (...values: (number | null)[]) => ({ name: '', colour: '', overall: 0, values });
  expect(stacked([line(1, null, null), line(2, 5, null)])).toEqual([
    [1, null, null],
    [3, 5, null],
  ]);
  const point = {} as ChartPoint;
  expect(gapsOf({ points: [null, null, point, null], overall: point })).toEqual([
    [0, 2],
    [3, 4],
  ]);
});

describeInBrowser('the Charts screen', () => {
  it('shows the figures by capability and label, as charts and as tables', async () => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const offers = [
      capability('write').handle((_, context) => context.spend({ usd: 0.25 }).then(() => 'written')),
      capability('burn').handle(() => {
        throw Object.assign(new Error('it burned'), { retryable: false });
      }),
    ];
    const [http, browser, ann] = await Promise.all([
      serving(client),
      openBrowser(),
      agent('ann', offers).start(client),
    ]);
    try {
      for (const name of ['write', 'write', 'burn', 'nobody'])
        await client.submit(name, {}, { labels: { customer: MARKUP } });
      await eventually(
        async () => (await http.ask('GET /api/v1/charts')).body.total.overall,
        ({ completed, dead }) => completed === 2 && dead === 1,
      );
      const load = await readLoad(client.instance.ports);
      expect([load.total.queued, load.capabilities.get('nobody')]).toEqual([1, { queued: 1, busy: 0, slots: 0 }]);

      const { page, faults } = await visit(browser, `${http.api.url}/ui/charts`);
      const legend = (name: string) => page.getByRole('region', { name, exact: true }).getByRole('listitem');
      await page.locator('canvas').first().waitFor();
      expect(await legend('Throughput').allTextContents()).toEqual(['write2']);
      expect(await legend('Failures').allTextContents()).toEqual(['burn1']);
      expect(await inaccessible(page)).toEqual([]);

      // The cursor is shared, and the first period is before the API started.
      await page.getByRole('slider', { name: 'Throughput' }).press('Home');
      await legend('Cost').getByText('no data').waitFor();

      await page.getByLabel('Group by').selectOption('Label customer');
      await page.getByRole('link', { name: 'Week' }).click();
      await page.getByText('Completed tasks per 2 h').waitFor();
      await page.reload();
      await legend('Cost').getByText('$0.50').waitFor();
      expect(await legend('Cost').allTextContents()).toEqual([`${MARKUP}$0.50`]);
      expect(await legend('Queue time').count()).toBe(1);
      await page.setViewportSize({ width: 400, height: 800 });
      await page.emulateMedia({ colorScheme: 'dark' });
      await eventually(
        () => inaccessible(page),
        (found) => found.length === 0,
      );

      await page.getByRole('button', { name: 'Show as tables' }).click();
      await page.getByRole('table', { name: 'Failures' }).getByRole('cell', { name: '1', exact: true }).waitFor();
      expect([await inaccessible(page), faults]).toEqual([[], []]);
    } finally {
      await Promise.all([browser.close(), http.stop(), ann.stop()]);
      await client.close();
    }
  });
});
