// The approvals inbox in a real browser.
import { Annotation, interrupt, START, StateGraph } from '@langchain/langgraph';
import { agent, type Client, capability, connect, workflow } from 'muster';
import { graphCapability } from 'muster/langgraph';
import type { Browser } from 'playwright-core';
import { z } from 'zod';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const MARKUP = '<img src=x onerror=alert(1)>';

describeInBrowser('the approvals inbox', () => {
  let browser: Browser;
  let client: Client;
  let http: Caller;
  beforeAll(async () => {
    browser = await openBrowser();
  });
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    http = await serving(client);
  });
  afterEach(async () => {
    await http.stop();
    await client.close();
  });
  afterAll(() => browser.close());

  it('takes an answer from a form, decides by keyboard, and lists the decisions', async () => {
    const schema = z.object({ channel: z.enum(['blog', 'mail']), copies: z.int().min(1) });
    const publish = workflow('publish', (_, flow) =>
      flow.decision('legal', { question: `Publish ${MARKUP}?`, schema }),
    );
    const ann = await agent('ann', [publish]).start(client);
    const task = await client.submit(publish, { title: 'Spring' });
    const { page, faults } = await visit(browser, `${http.api.url}/ui/approvals`);
    const detail = page.getByRole('region', { name: 'Selected request' });
    await detail.getByText(`Publish ${MARKUP}?`).waitFor();
    await detail.getByText('Spring').waitFor();
    await (await client.sessions.start('outage')).propose({ type: 'modify', target: 'db' });
    await page.getByRole('link', { name: 'Approvals 2' }).waitFor();
    expect(await inaccessible(page)).toEqual([]);

    await page.getByLabel('channel').selectOption('mail');
    await page.getByRole('button', { name: 'Approve' }).click();
    await page.getByRole('alert').getByText('copies').waitFor();
    await page.getByLabel('copies').fill('3');
    await page.getByLabel('Comment').fill(MARKUP);
    for (const key of ['Escape', 'a', 'Enter']) await page.keyboard.press(key);
    expect(await client.result(task)).toMatchObject({
      approved: true,
      comment: MARKUP,
      data: { channel: 'mail', copies: 3 },
    });

    await page.getByText(/^Approved: Publish/).waitFor();
    await page.getByText('The selected request is no longer waiting.').waitFor();
    await page.keyboard.press('Enter');
    await detail.getByText('proposes to modify db').waitFor();
    for (const key of ['x', 'Enter']) await page.keyboard.press(key);
    await page.getByText('Give the reason for refusing').waitFor();
    await page.keyboard.type('not now');
    for (const key of ['Escape', 'x', 'Enter']) await page.keyboard.press(key);
    await page.getByRole('heading', { name: 'Nothing is waiting for approval.' }).waitFor();

    await page.getByRole('link', { name: 'Decided' }).click();
    const decisions = page.getByRole('list', { name: 'Decisions' }).getByRole('listitem');
    await decisions.first().waitFor();
    expect(await decisions.allTextContents()).toEqual([
      expect.stringMatching(/refused outage.*modify db.*not now/),
      expect.stringMatching(/approved publish.*Publish <img.*<img/),
    ]);
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.setViewportSize({ width: 400, height: 800 });
    expect([await inaccessible(page), faults]).toEqual([[], []]);
    await ann.stop();
  });

  it('decides only what the user has opened or acknowledged, and keeps drafts and lost responses', async () => {
    const schema = z.object({ usd: z.number().default(55) });
    const pay = workflow('pay', async (_, flow) => (await flow.decision('pay', { question: 'Pay?', schema })).data);
    const twice = workflow('twice', async (_, flow) => [
      await flow.approval('mail', { question: 'Send a test mail?' }),
      (await flow.decision('drop', { question: 'Which database?', schema: z.string() })).data,
    ]);
    const ann = await agent('ann', [pay, twice]).start(client);
    const [first, second] = [await client.submit(pay, {}), await client.submit(twice, {})];
    const { page } = await visit(browser, `${http.api.url}/ui/approvals?item=${first.id}`);
    const approve = page.getByRole('button', { name: 'Approve' });
    await page.getByLabel('usd').fill('5');
    await page.getByLabel('Comment').fill('only five');
    await page.getByRole('link', { name: 'View execution' }).click();
    await page.getByRole('complementary').waitFor();
    await page.goBack();

    await page.route('**/approve', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await page.getByRole('region', { name: 'Selected request' }).getByRole('button', { name: 'Approve' }).click();
    await page.getByText('The selected request is no longer waiting.').waitFor();
    expect([await approve.count(), await client.result(first)]).toEqual([0, { usd: 5 }]);
    await page.getByRole('button', { name: 'Send it again' }).click();
    await page.getByText(/^Approved: Pay\? \(by you/).waitFor();

    await page.goto(`${http.api.url}/ui/runs/${second.id}`);
    await page.getByRole('region', { name: 'Send a test mail?' }).waitFor();
    await client.approve(second, { key: 'mail', by: 'olga' });
    await page.getByRole('region', { name: 'Which database?' }).waitFor();
    expect(await approve.count()).toBe(0);
    await page.getByRole('button', { name: 'I have read it' }).click();
    await page.getByLabel('value').fill('staging');
    await approve.click();
    expect(await client.result(second)).toEqual([true, 'staging']);
    const late = await http.ask(`POST /api/v1/tasks/${second.id}/refuse`, { body: { key: 'mail', reason: 'no' } });
    expect(late.body).toMatchObject({ refused: false, earlier: { outcome: 'approved', by: 'olga', own: false } });
    await ann.stop();
  });

  it('notices a question that has changed during a visit elsewhere, or is asked again after a lost response', async () => {
    let shipped = 0;
    const ship = workflow('ship', async (_, flow) => {
      await flow.approval('mail', { question: 'Send a test mail?' });
      await flow.step('pack', () => null);
      await flow.approval('ship', { question: 'Ship it?' });
      await flow.step('send', () => ++shipped);
      await flow.sleep('rest', 3_600_000);
    });
    const ann = await agent('ann', ship).start(client);
    const task = await client.submit(ship, {});
    const { page } = await visit(browser, `${http.api.url}/ui/runs/${task.id}`);
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await button('Approve').waitFor();
    await page.getByRole('link', { name: 'Fleet' }).click();
    await client.approve(task, { key: 'mail' });
    await eventually(
      () => client.approvals(),
      (open) => JSON.stringify(open).includes('Ship it?'),
    );
    await page.goBack();
    await button('I have read it').click();

    await page.route('**/approve', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await button('Approve').click();
    await page.getByText('The request that was shown here is no longer open.').waitFor();
    await eventually(() => shipped, Boolean);
    await client.workflows.restoreCheckpoint(task.id, 'pack');
    await button('I have read it').waitFor();
    await button('Send it again').click();
    await page.getByText('It was not sent').waitFor();
    expect(shipped).toBe(1);
    await client.cancel(task);
    await ann.stop();
  });

  it('shows the question of a graph to a viewer, and takes its answer from an operator', async () => {
    const graph = new StateGraph(Annotation.Root({ title: Annotation<string>() }))
      .addNode('name', () => ({ title: interrupt({ needs: 'a title' }) }))
      .addEdge(START, 'name')
      .compile();
    const ann = await agent('ann', [graphCapability('publish', graph)]).start(client);
    const task = await client.submit('publish', {});
    const viewer = { id: 'k1', kind: 'key', label: 'Wall screen', roles: ['viewer'] } as const;
    const readOnly = await serving(client, { authenticator: { authenticate: async () => viewer } });
    const { page, faults } = await visit(browser, `${readOnly.api.url}/ui/approvals`);
    const form = page.getByRole('region', { name: 'Approve this request?' });
    await form.getByText('"needs": "a title"').waitFor();
    await page.getByText('Deciding requires the operator role.').waitFor();
    expect([await form.getByRole('button').count(), faults]).toEqual([0, []]);

    await page.goto(`${http.api.url}/ui/approvals`);
    await form.getByLabel('Answer').fill('Spring');
    await form.getByRole('button', { name: 'Approve' }).click();
    expect(await client.result(task)).toEqual({ title: 'Spring' });
    await Promise.all([readOnly.stop(), ann.stop()]);
  });

  it('never puts another request, or a changed question, in the place of the one being read', async () => {
    let files = 3;
    const clean = capability('clean').handle(async (_, context) => {
      const question = `Delete ${files} files?`;
      const [isApproved] = await Promise.all([context.approval('delete', { question }), context.approval('wake')]);
      return isApproved;
    });
    const ann = await agent('ann', [clean]).start(client);
    const first = await client.submit('deploy', {}, { requiresApproval: true });
    const task = await client.submit('clean', {});
    const { page } = await visit(browser, `${http.api.url}/ui/approvals?item=${first.id}`);
    await page.getByRole('button', { name: 'Approve' }).waitFor();
    await client.approve(first);
    await page.getByText('The selected request is no longer waiting.').waitFor();
    expect(await page.getByRole('button', { name: 'Approve' }).count()).toBe(0);

    await page.getByRole('link', { name: /Delete 3 files/ }).click();
    await page.getByRole('region', { name: 'Delete 3 files?' }).waitFor();
    await page.getByRole('region', { name: "Approve 'wake'?" }).waitFor();
    await eventually(
      () => client.task(task.id),
      (found) => found?.status === 'suspended',
    );
    files = 300;
    await ann.stop();
    const ben = await agent('ben', [clean]).start(client);
    await client.approve(task, { key: 'wake' });
    const changed = page.getByRole('region', { name: 'Delete 300 files?' });
    await changed.waitFor();
    await page.getByRole('region', { name: "Approve 'wake'?" }).waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'I have read it' }).click();
    await changed.getByRole('button', { name: 'Approve' }).click();
    expect(await client.result(task)).toBe(true);
    await ben.stop();
  });
});
