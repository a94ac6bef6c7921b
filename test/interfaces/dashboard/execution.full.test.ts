// The execution screen in a real browser, on an in-memory fleet.
import type { Browser, BrowserContextOptions } from 'playwright-core';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { type Caller, serving } from '../../support/http.js';

const MARKUP = '<img src=x onerror=alert(1)>';

const work = capability('work', { breaker: false }).handle(async (input, context) => {
  const { usd, error } = input as { usd?: number; error?: string };
  if (usd !== undefined) await context.spend({ usd });
  if (error !== undefined) throw Object.assign(new Error(error), { retryable: false });
});
const payment = workflow('payment', async (_, flow) => {
  await flow.task('check fraud', 'work', { usd: 0.75 });
  await flow.task('charge', 'work', { error: `declined ${MARKUP}` });
});
const order = workflow('order', async (_, flow) => {
  await flow.step(`reserve ${MARKUP}`, () => 1);
  await flow.task('describe', 'work', { usd: 0.25 });
  await flow.task('pay', 'payment', {});
});
const held = workflow('held', async (_, flow) => {
  await flow.event('go');
  await flow.task('charge', 'work', { error: 'declined' });
});
const growing = workflow('growing', async (_, flow) => {
  const steps = async (): Promise<void> => {
    for (let i = 1; i <= 60; i += 1) await flow.step(`${i % 2 === 0 ? 'even' : 'odd'} ${i}`, () => i);
  };
  await Promise.all([flow.task('nested', 'held', {}).catch(() => undefined), steps()]);
});

let client: Client;
let worker: RunningAgent;
let http: Caller;
let browser: Browser;
let failedOrder: string;

describeInBrowser('the execution screen', () => {
  beforeAll(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    worker = await agent('ann', [work, payment, order, held, growing], { concurrency: 20 }).start(client);
    http = await serving(client);
    browser = await openBrowser();
    ({ id: failedOrder } = await client.submit(order, {}, { budget: { usd: 4 } }));
    await client.outcome(failedOrder);
  });
  afterAll(async () => {
    await browser?.close();
    await http.stop();
    await worker.stop();
    await client.close();
  });

  const open = async (path: string, options?: BrowserContextOptions) => {
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${path}`, options);
    return {
      page,
      faults,
      tree: page.getByRole('tree'),
      rows: page.getByRole('treeitem'),
      row: (name: RegExp) => page.getByRole('treeitem', { name }),
      selected: (name: RegExp) => page.getByRole('treeitem', { name, selected: true }).waitFor(),
    };
  };

  it('leads to the cause of a nested failure and to the most expensive step, with links that can be shared', async () => {
    const { page, faults, row, selected } = await open(failedOrder);
    await page.getByText('25% spent').waitFor();
    await row(/^pay\b.*\$0\.75$/).waitFor();
    await page.getByRole('link', { name: `Cause pay › charge declined ${MARKUP}` }).click();
    await selected(/^charge/);
    await page.reload();
    await selected(/^charge/);
    await page.getByRole('heading', { level: 1, name: 'order' }).waitFor();
    await page.getByRole('link', { name: 'pay › check fraud' }).click();
    await selected(/^check fraud/);
    await row(/^reserve <img/).click();
    await page.waitForURL(`**/ui/runs/${failedOrder}?step=*`);
    await page.reload();
    await selected(/^reserve/);
    expect(faults).toEqual([]);
  });

  it('restores a checkpoint, and shows the restore', async () => {
    const { id } = await client.submit(held, {});
    const { page, faults, row } = await open(id);
    await row(/^go\b/).waitFor();
    await client.workflows.checkpoint(id, 'before the launch');
    await row(/^before the launch checkpoint/).click();
    await page.getByRole('button', { name: 'Restore to this checkpoint…' }).click();
    await page.getByText("to its state at 'before the launch'? Then 'go' runs again.").waitFor();
    await page.getByRole('button', { name: 'Restore', exact: true }).click();
    await row(/^restored to 'before the launch'/).click();
    await page.getByRole('heading', { name: "restored to 'before the launch'" }).waitFor();
    expect(await page.getByRole('button', { name: /^Restore/ }).count()).toBe(0);
    await client.cancel(id);
    expect(faults).toEqual([]);
  });

  it('is operated with the keyboard', async () => {
    const { page, tree, row, selected } = await open(failedOrder);
    await selected(/^order/);
    await page.keyboard.press('j');
    await page.keyboard.press('f');
    await selected(/^charge/);
    await tree.press('ArrowLeft');
    await selected(/^pay/);
    await tree.press('ArrowLeft');
    await row(/^charge/).waitFor({ state: 'detached' });
    await tree.press('f');
    await selected(/^charge/);
    await tree.press('Home');
    await selected(/^order/);
  });

  it('folds a fan-out, and finds its failures', async () => {
    const tasks = Array.from({ length: 300 }, (_, i) => ({
      key: `page-${i}`,
      capability: 'work',
      parameters: (i % 100 === 50 ? { error: `torn ${i}` } : {}) as Record<string, string>,
    }));
    const { id } = await client.run({ tasks });
    const { page, faults, tree, rows, row, selected } = await open(`${id}.page-50`);
    await row(/^page × 300 .*297 completed, 3 failed/).waitFor();
    expect(await rows.count()).toBe(4);
    await page.getByRole('button', { name: 'Next failure' }).click();
    await selected(/^page-[12]50/);

    await row(/^page × 300/).click();
    await page.getByRole('treeitem', { expanded: true }).waitFor();
    expect(await rows.count()).toBeLessThan(60);
    await tree.press('End');
    await page.locator('[aria-posinset="300"][aria-selected="true"]').waitFor();

    await page.getByLabel('Filter steps').fill('TORN 2');
    await page.getByText('1 match').waitFor();
    await page.reload();
    await row(/^page-250/).waitFor();
    expect(await rows.count()).toBe(1);
    expect(faults).toEqual([]);
  });

  it('updates without losing the selection, the zoom or the scroll position', async () => {
    const { id } = await client.submit(growing, {});
    const { page, tree, row, selected } = await open(`${id}`);
    await page.getByText('Waiting', { exact: true }).waitFor();
    await row(/^go\b/).waitFor();
    await row(/^even 10\b/).click();
    await page.getByRole('button', { name: 'Zoom in' }).click();
    await tree.evaluate((element) => element.scrollTo(0, 300));
    const offset = (await row(/^even 10\b/).boundingBox())!.y - (await tree.boundingBox())!.y;
    const [nested] = await client.tasks({ capability: 'held', limit: 1 });
    await client.workflows.send(nested!.id, 'go');
    await page.getByRole('link', { name: /^Failure nested › charge/ }).waitFor();
    await page.getByText('Execution completed').waitFor();
    await selected(/^even 10\b/);
    // The new row is above the view.
    expect((await row(/^even 10\b/).boundingBox())!.y - (await tree.boundingBox())!.y).toBe(offset);
    expect(await page.getByRole('button', { name: 'Fit' }).isEnabled()).toBe(true);
  });

  it('zooms to a dragged range without changing the selection', async () => {
    const { page, row, selected } = await open(failedOrder);
    const lane = (await row(/^describe/)
      .locator('.lane')
      .boundingBox())!;
    await page.mouse.move(lane.x + lane.width * 0.1, lane.y + 2);
    await page.mouse.down();
    await page.mouse.move(lane.x + lane.width * 0.9, lane.y + 2, { steps: 3 });
    await page.mouse.up();
    await page.getByRole('button', { name: 'Fit', disabled: false }).click();
    await page.getByRole('button', { name: 'Fit', disabled: true }).waitFor();
    await selected(/^order/);
  });

  it.each([
    ['light', 1440],
    ['dark', 1440],
    ['light', 400],
    ['dark', 400],
  ] as const)('is accessible: %s, %i px wide', async (colorScheme, width) => {
    const { page, faults, selected } = await open(failedOrder, { colorScheme, viewport: { width, height: 800 } });
    await page.getByRole('button', { name: 'Next failure' }).click();
    await selected(/^charge/);
    await page.getByRole('complementary').getByRole('heading', { level: 2 }).waitFor();
    expect(await inaccessible(page)).toEqual([]);
    expect(faults).toEqual([]);
  });
});
