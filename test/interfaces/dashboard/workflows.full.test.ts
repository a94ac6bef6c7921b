// Workflows on the dashboard in a real browser: live steps and the control buttons.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser } from 'playwright-core';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { patterns } from '../../../src/modules/automation/patterns/offer.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

const MARKUP = '<img src=x onerror=alert(1)>';

let fleet: World;
let http: Caller;
let browser: Browser;

const look = capability('look').handle((input) => `${MARKUP} ${(input as { pr: number }).pr}`);
const ship = workflow('ship', async (input, flow) => {
  await flow.task('review', 'look', input);
  await flow.step('book a server', () => 'server-7', { undo: () => undefined });
  if (!(await flow.approval('release'))) throw Object.assign(new Error('refused'), { retryable: false });
  const { door } = (await flow.event<{ door: number }>('door opens'))!;
  return flow.step('drive', () => `through door ${door}`);
});

describeInBrowser('workflows on the dashboard', () => {
  beforeAll(async () => {
    fleet = await world();
    await fleet.manager();
    http = await serving(fleet.client);
    browser = await openBrowser();
    await fleet.join('ops', [ship, look, patterns()]);
  });
  afterAll(async () => {
    await browser?.close();
    await http.stop();
    await fleet.close();
  });

  const open = async (path: string) => {
    const { page, faults } = await visit(browser, `${http.api.url}/ui/${path}`);
    const steps = page.getByRole('treeitem');
    const panel = page.getByRole('complementary');
    return { page, faults, panel, step: (text: string) => steps.filter({ hasText: text }) };
  };

  it('forks a workflow that has ended after a confirmation, and links the two', async () => {
    const { id } = await fleet.client.submit(ship, { pr: 9 });
    await fleet.client.workflows.send(id, 'door opens', { door: 1 });
    await fleet.until('task.suspended', { task: id });
    await eventually(() => fleet.client.approve(id), Boolean);
    await fleet.client.result(id);
    const { page, faults, panel, step } = await open(`runs/${id}`);
    await step('book a server').click();
    await panel.getByRole('button', { name: 'Fork after this step…' }).waitFor();
    await panel.getByRole('button', { name: 'Fork after this step…' }).click();
    await page.getByText(/later steps run again for real.*'release', 'door opens', 'drive'/).waitFor();
    await page.getByRole('button', { name: 'Fork', exact: true }).click();
    await step("forked after 'book a server'").waitFor();
    await step('release').getByText('awaiting approval').waitFor();
    expect(await inaccessible(page)).toEqual([]);
    await page.getByRole('link', { name: id, exact: true }).click();
    await page.getByRole('link', { name: '1 fork' }).waitFor();
    await page.getByRole('link', { name: '1 fork' }).click();
    await page.getByRole('row').filter({ hasText: 'ship' }).waitFor();
    expect(faults).toEqual([]);
  });

  it('starts a workflow, follows its steps, approves, restores a step, and sends the awaited event', async () => {
    const { page, faults, panel, step } = await open('submit');
    await page.getByLabel('Capability').selectOption('ship');
    await page.getByLabel('Input, as JSON').fill('{"pr": 4}');
    await page.getByRole('button', { name: 'Submit' }).click();
    await page.getByRole('heading', { level: 1, name: 'ship' }).waitFor();
    await step('release').getByText('awaiting approval').waitFor();
    await step('review').click();
    await panel.getByText(`${MARKUP} 4`).waitFor();
    await page.getByRole('link', { name: 'Needs a decision release' }).click();
    await panel.getByRole('button', { name: 'Approve' }).click();
    await step('door opens').getByText('waiting for an event').waitFor();
    await panel.getByRole('heading', { name: 'release approved' }).waitFor();

    await step('book a server').click();
    await page.getByRole('button', { name: 'Restore to after this step…' }).click();
    await page.getByText("Then 'release', 'door opens' run again. Earlier effects are not undone.").waitFor();
    await page.getByRole('button', { name: 'Restore', exact: true }).click();
    await step('release').getByText('awaiting approval').waitFor();
    await step('ship').click();
    await panel.getByRole('button', { name: 'Approve' }).click();

    await panel.getByRole('button', { name: "Send 'door opens'…" }).click();
    const data = page.getByLabel("Data for the event 'door opens'");
    await data.fill('{"door":');
    await page.getByRole('button', { name: 'Send', exact: true }).click();
    await data.fill('{"door": 3}');
    await page.getByRole('button', { name: 'Send', exact: true }).click();
    await panel.getByText('through door 3').first().waitFor();
    await panel.getByRole('heading', { name: 'ship completed' }).waitFor();

    const id = new URL(page.url()).pathname.split('/').at(-1);
    const file = join(mkdtempSync(join(tmpdir(), 'muster-run-')), 'run.html');
    writeFileSync(file, (await http.ask(`GET /api/v1/runs/${id}/export`)).text);
    const saved = await visit(browser, pathToFileURL(file).href);
    await saved.page.getByRole('treeitem', { name: /^drive/ }).click();
    await saved.page.getByRole('heading', { name: 'drive completed' }).waitFor();
    await saved.page.getByText('through door 3').first().waitFor();
    expect(saved.faults).toEqual([]);
    expect(faults).toEqual([]);
  });

  it('pauses and resumes, and shows the compensated steps after a rejection', async () => {
    const { id } = await fleet.client.submit(ship, { pr: 5 });
    const { page, faults, panel, step } = await open(`runs/${id}`);
    await step('release').getByText('awaiting approval').waitFor();
    await panel.getByRole('button', { name: 'Pause' }).click();
    await panel.getByRole('button', { name: 'Resume' }).click();
    await panel.getByRole('button', { name: 'Pause' }).waitFor();
    await panel.getByLabel('Comment').fill('a test');
    await panel.getByRole('button', { name: 'Refuse' }).click();
    await step('book a server').getByText('undone').waitFor();
    await page.getByRole('treeitem', { name: /^undo/ }).click();
    await panel.getByRole('heading', { name: 'Undo the steps of ship completed' }).waitFor();
    expect(faults).toEqual([]);
  });

  it('runs a pattern, and lists workflows by type', async () => {
    const { page, step } = await open('submit?pattern=majority_vote');
    await page.getByLabel('question').fill('{"pr": 1}');
    await page.getByLabel('answer').fill('look');
    await page.getByText('Budget and labels').click();
    await page.getByPlaceholder('usd=5').fill('usd=2');
    await page.getByPlaceholder('customer=acme').fill('customer=Acme');
    await page.getByRole('button', { name: 'Submit' }).click();
    await page.getByRole('heading', { level: 1, name: 'majority_vote' }).waitFor();
    await step('answers 3').waitFor();
    const [started] = await fleet.client.tasks({ capability: 'run-pattern', limit: 1 });
    expect(started?.labels).toEqual({ customer: 'Acme' });
    expect((await http.ask(`GET /api/v1/budgets/${started!.id}`)).body.limits).toEqual({ usd: 2 });
    await page.goto(`${http.api.url}/ui/work?list=workflows`);
    await page.getByRole('table').getByRole('link', { name: 'ship' }).first().waitFor();
    await page.getByLabel('Type').fill('nothing');
    await page.keyboard.press('Enter');
    await page.getByText('No workflow matches.').waitFor();
    await page.getByRole('button', { name: 'type: nothing' }).click();
    await page.getByRole('heading', { level: 1, name: 'Workflows' }).waitFor();
    await page.getByRole('table').getByRole('link', { name: 'ship' }).first().waitFor();
  });

  it.each([
    ['light', 1280],
    ['dark', 400],
  ] as const)('are accessible: %s, %i px wide', async (colorScheme, width) => {
    const { id } = await fleet.client.submit(ship, { pr: 6 });
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`, {
      colorScheme,
      viewport: { width, height: 800 },
    });
    await page.getByText('awaiting approval').first().waitFor();
    await page.getByRole('treeitem', { name: /^review/ }).click();
    expect(await inaccessible(page)).toEqual([]);
    for (const place of ['work?list=workflows', 'submit?pattern=majority_vote']) {
      await page.goto(`${http.api.url}/ui/${place}`);
      await page.getByRole('heading', { level: 1 }).waitFor();
      expect([place, await inaccessible(page)]).toEqual([place, []]);
    }
    expect(faults).toEqual([]);
  });
});
