// The dashboard's first screen in a real browser: items that need attention, and the buttons that resolve them.
import type { Browser } from 'playwright-core';
import { capability } from '../../../src/core/worker/capability.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

let fleet: World;
let http: Caller;
let browser: Browser;

describeInBrowser('the Now screen', () => {
  beforeAll(async () => {
    fleet = await world();
    await fleet.manager();
    http = await serving(fleet.client);
    browser = await openBrowser();
    await fleet.join('ann', [
      capability('publish').handle(() => 'published'),
      capability('ship').handle((_, context) => context.approval('ship', { question: 'Ship 3 files?' })),
      capability('burn').handle(() => {
        throw Object.assign(new Error('<b>it burned</b>'), { code: 'BURNED', retryable: false });
      }),
    ]);
  });
  afterAll(async () => {
    await browser?.close();
    await http.stop();
    await fleet.close();
  });

  it('shows a healthy fleet, and then problems, without a reload', async () => {
    const { page, faults } = await visit(browser, `${http.api.url}/`);
    await page.getByRole('heading', { name: 'Nothing needs attention.' }).waitFor();
    await fleet.client.submit('burn', {});
    await page.getByRole('heading', { name: '1 task of burn died: BURNED' }).waitFor();
    await page.getByText('<b>it burned</b>').waitFor();
    expect(faults).toEqual([]);
  });

  it('approves a task with the keyboard', async () => {
    const { page } = await visit(browser, `${http.api.url}/ui`);
    const task = await fleet.client.submit('publish', {}, { requiresApproval: true });
    await page.getByRole('heading', { name: /^publish .*is waiting for approval$/ }).waitFor();
    await page.getByRole('link', { name: 'Review' }).press('Enter');
    await page.getByRole('button', { name: 'Approve' }).waitFor();
    await page.keyboard.press('a');
    await page.keyboard.press('Enter');
    expect(await fleet.client.result(task)).toBe('published');
    await page.getByText('Approved: Run this task?').waitFor();
  });

  it("shows a handler's question, and approves with an answer", async () => {
    const { page } = await visit(browser, `${http.api.url}/ui`);
    const task = await fleet.client.submit('ship');
    await page.getByText('Ship 3 files?').waitFor();
    const { body: why } = await http.ask(`GET /api/v1/tasks/${task.id}/why`);
    expect(why).toMatchObject({
      sentence: expect.stringContaining('Question: Ship 3 files?'),
      action: { do: 'approve', key: 'ship', question: 'Ship 3 files?' },
    });
    await page.getByRole('link', { name: 'Review' }).click();
    const form = page.getByRole('region', { name: 'Ship 3 files?' });
    await form.getByLabel('Comment').fill('all of them');
    await form.getByRole('button', { name: 'Approve' }).click();
    expect(await fleet.client.result(task)).toBe(true);
  });

  it('resumes a paused capability', async () => {
    await http.ask('POST /api/v1/queues/publish/pause');
    const { page } = await visit(browser, `${http.api.url}/ui`);
    await page.getByRole('button', { name: 'Resume…' }).click();
    await page.getByRole('button', { name: 'Resume', exact: true }).click();
    await page.getByText('Resumed publish.').waitFor();
    await page.getByRole('button', { name: 'Resume' }).waitFor({ state: 'detached' });
    expect((await http.ask('GET /api/v1/queues')).body.items).toContainEqual(
      expect.objectContaining({ capability: 'publish', paused: false }),
    );
  });

  it.each([
    ['light', 1280],
    ['dark', 400],
  ] as const)('is accessible: %s, %i px wide', async (colorScheme, width) => {
    const { page, faults } = await visit(browser, `${http.api.url}/ui`, {
      colorScheme,
      viewport: { width, height: 800 },
    });
    await page.getByRole('heading', { name: 'Capabilities' }).waitFor();
    expect(await inaccessible(page)).toEqual([]);
    expect(faults).toEqual([]);
  });
});
