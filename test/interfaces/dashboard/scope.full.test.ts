// The dashboard with credentials that are restricted to tenants or capabilities, in a real browser.
import type { Browser, Page } from 'playwright-core';
import { keysFor } from '../../../src/app/catalog.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import type { Scope } from '../../../src/core/access/contract.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { keyOf as keyOfLetter } from '../../../src/core/queue/dead-letters/store.js';
import { capability, workflow } from '../../../src/index.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { aLetter } from '../../support/letter-of.js';
import { type World, world } from '../../support/world.js';

const offers = [
  capability('report').handle(async (_, context) => void (await context.spend({ usd: 12.5 }))),
  capability('import').handle((input, { attempt }) =>
    attempt === 1
      ? Promise.reject(
          Object.assign(new Error(`no rows for ${(input as { of: string }).of}`), { code: 'PUBLIC_NO_ROWS' }),
        )
      : 'imported',
  ),
  workflow('order', async (input, flow) => {
    await flow.context.subtask('check', 'report', {});
    return flow.approval('pay', { question: `Pay for ${(input as { of: string }).of}?` });
  }),
];

describeInBrowser('a scoped login', () => {
  let browser: Browser;
  let fleet: World;
  let http: Caller;
  let desk: ApiKeys;
  const orders: Record<string, string> = {};

  beforeAll(async () => {
    [browser, fleet] = await Promise.all([openBrowser(), world({ settings: { MUSTER_API_RATE: 0 } })]);
    await Promise.all([fleet.manager(), fleet.join('ann', offers, { concurrency: 10 })]);
    const { client } = fleet;
    const { config, ports } = client.instance;
    const store = new RedisKeyStore(fleet.redis, keysFor(fleet.keyPrefix));
    desk = new ApiKeys({ ...ports, store, actor: 'tester' });
    http = await serving(client, { authenticator: openAccess(config, store, ports.clock, false) });
    const headers = { authorization: `Bearer ${await keyOf(undefined, 'admin')}` };
    for (const name of ['acme', 'bits'])
      await http.ask('POST /api/v1/tenants', { headers, body: { name, budget: { usd: 50 } } });
    for (const tenant of ['acme', 'bits']) {
      orders[tenant] = (await client.submit('order', { of: tenant }, { tenant })).id;
      await client.submit('import', { of: tenant }, { tenant, retry: { max_attempts: 1 } });
    }
    await eventually(
      async () => [(await client.approvals()).length, await client.instance.ports.letters.count()],
      (counts) => counts.every((count) => count === 2),
    );
  });
  afterAll(async () => {
    await Promise.all([browser?.close(), http?.stop()]);
    await fleet?.close();
  });

  const keyOf = async (scope: Scope | undefined, role: 'operator' | 'admin' = 'operator'): Promise<string> =>
    (await desk.create({ label: 'kim', role, scope })).key;

  /** Signs in, and records every response with an error from then on. */
  async function signIn(scope: Scope | undefined, path = '/ui') {
    const { page } = await visit(browser, http.api.url + path);
    await page.locator('input[type=password]').fill(await keyOf(scope));
    const failed: string[] = [];
    page.on('response', (response) => {
      if (response.status() > 401 || response.status() === 400) failed.push(`${response.status()} ${response.url()}`);
    });
    page.on('pageerror', (error) => failed.push(String(error)));
    await page.keyboard.press('Enter');
    return { page, failed };
  }
  const open = (page: Page, screen: string) => page.getByRole('navigation').getByRole('link', { name: screen }).click();
  async function check(page: Page, name: string): Promise<void> {
    expect(await page.getByRole('alert').allTextContents()).toEqual([]);
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect([name, width, await inaccessible(page)]).toEqual([name, width, []]);
    }
  }

  it("opens on the tenant's work and budget, and has no screen about the fleet", async () => {
    const { page, failed } = await signIn({ tenants: ['acme'] }, '/ui/fleet');
    await page.getByText('$12.50 of $50.00 spent this month').waitFor();
    await page.getByText('for tenant acme').waitFor();
    await page.getByRole('link', { name: /^order/ }).waitFor();
    expect(await page.locator('nav a').allTextContents()).toEqual([
      'Work',
      expect.stringMatching(/^Approvals/),
      'Failures',
    ]);
    expect(await page.locator('tbody tr').count()).toBe(2);
    await check(page, 'work');
    await page.getByRole('link', { name: /^order/ }).click();
    await page.getByText('Pay for acme?').waitFor();
    await page.keyboard.press('2');
    await page.getByRole('heading', { name: '1 request is waiting for approval.' }).waitFor();
    await page.getByRole('link', { name: 'Decided' }).click();
    await page.getByText('No decisions.').waitFor();
    await page.getByRole('textbox', { name: 'Search' }).fill(orders.acme!);
    await page.keyboard.press('Enter');
    await page.getByText('Pay for acme?').waitFor();
    await open(page, 'Failures');
    await page.getByRole('button', { name: 'Replay only this one' }).waitFor();
    expect(await page.locator('main').textContent()).not.toContain('bits');
    await check(page, 'failures');
    expect(failed).toEqual([]);
  });

  it('shows a dead letter that has outlasted its task to its tenant alone', async () => {
    const letter = aLetter('expired:1', { task: 'expired', death: 1, tenant: 'old' });
    const { letters } = fleet.client.instance.ports;
    await letters.keep([letter]);
    await letters.edit(keyOfLetter(letter), { body: '{}', edits: [] }, 0);
    const statuses = ['old', 'acme'].map(async (tenant) => {
      const headers = { authorization: `Bearer ${await keyOf({ tenants: [tenant] })}` };
      return (await http.ask('GET /api/v1/dead-letters/expired:1', { headers })).status;
    });
    expect(await Promise.all(statuses)).toEqual([200, 404]);
    await letters.settle([keyOfLetter(letter)], 'discarded');
  });

  it('filters by tenant without a scope, and keeps the filter between screens', async () => {
    const { page, failed } = await signIn(undefined, '/ui/work');
    await page.getByRole('link', { name: 'tenant: acme' }).first().waitFor();
    await check(page, 'unscoped');
    await page.getByLabel('Tenant').fill('bits');
    await page.keyboard.press('Enter');
    await page.getByText('$12.50 of $50.00 spent this month').waitFor();
    await open(page, 'Fleet');
    await open(page, 'Approvals');
    await page.getByRole('heading', { name: '1 request is waiting for approval.' }).waitFor();
    await page.getByText('Pay for bits?').first().waitFor();
    await page.getByLabel('Tenant').fill('');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: '2 requests are waiting for approval.' }).waitFor();
    expect(failed).toEqual([]);
  });

  it('selects the failures of one capability, and shows a task whose tree is outside the scope', async () => {
    const { page, failed } = await signIn({ capabilities: ['report', 'import'] }, '/ui/failures');
    await page.getByRole('heading', { name: 'No tasks have failed permanently.' }).waitFor();
    await page.getByLabel('Capability', { exact: true }).selectOption('import');
    await page.getByRole('heading', { name: /^2 tasks failed/ }).waitFor();
    await page.getByRole('link', { name: /no rows for bits/ }).click();
    await page.getByRole('button', { name: 'Dry run' }).click();
    await page.locator('ul.answer').waitFor();
    await open(page, 'Work');
    await page.getByRole('link', { name: 'All tasks' }).click();
    const child = page.getByRole('link', { name: /check/ }).first();
    await child.waitFor();
    expect(failed).toEqual([]);
    await child.click();
    await page.getByRole('complementary', { name: 'Selected task' }).getByText('Priority').waitFor();
    await check(page, 'alone');
  });

  it('replays and submits for the selected one of several tenants', async () => {
    const { page, failed } = await signIn({ tenants: ['acme', 'bits'], capabilities: ['*'] }, '/ui/failures');
    await page.getByText('no rows for acme').first().waitFor();
    await page.getByLabel('Tenant').selectOption('bits');
    await page.getByText('no rows for bits').first().waitFor();
    await check(page, 'several');
    await page.getByRole('button', { name: 'Replay', exact: true }).click();
    await page.getByText('1 task replayed.').waitFor();
    await open(page, 'Work');
    await page.getByRole('link', { name: 'New task…' }).click();
    await page.getByRole('textbox', { name: 'Capability' }).fill('report');
    await check(page, 'submit');
    await page.getByRole('button', { name: 'Submit' }).click();
    await page.getByRole('heading', { name: 'report', level: 1 }).waitFor();
    expect(await fleet.client.tasks({ tenant: 'bits', capability: 'report' })).toHaveLength(2);
    expect(await fleet.client.tasks({ states: ['dead'] })).toMatchObject([{ tenant: 'acme' }]);
    // The panel may reload the replayed dead letter before the list drops it.
    expect(failed.filter((response) => !/^404 .*\/dead-letters\//.test(response))).toEqual([]);
  });
});
