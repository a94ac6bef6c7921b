// Mistakes, lost responses and failures in a real browser: the dashboard sends what it shows, and shows what happened.
import { agent, type Client, capability, connect, workflow } from 'muster';
import type { Browser, Page } from 'playwright-core';
import { z } from 'zod';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const fatal = (message: string) => Object.assign(new Error(message), { code: 'UPSTREAM', retryable: false });
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

describeInBrowser('the dashboard on a bad day', () => {
  let browser: Browser;
  let client: Client;
  let http: Caller;
  const running: { stop(): Promise<unknown> }[] = [];
  const start = async (...given: Parameters<typeof agent>) => running.push(await agent(...given).start(client));
  const open = async (path: string) => (await visit(browser, `${http.api.url}/ui/${path}`)).page;

  beforeAll(async () => {
    browser = await openBrowser();
  });
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    http = await serving(client);
  });
  afterEach(async () => {
    await Promise.all([http.stop(), ...running.splice(0).map((each) => each.stop())]);
    await client.close();
  });
  afterAll(() => browser.close());

  it('approves with the displayed values, and says "approved" only once the workflow has accepted them', async () => {
    const schema = z
      .object({ fee: z.number().default(5), cc: z.string().default('ops@shop.test'), usd: z.number() })
      .refine(({ usd }) => usd !== 13, 'thirteen is unlucky');
    await start('ann', [workflow('refund', async (_, flow) => (await flow.decision('pay', { schema })).data)]);
    const task = await client.submit('refund', {});
    const page = await open('approvals');
    await page.getByLabel('fee').fill('');
    await page.getByLabel('cc').fill('');
    await page.getByLabel('usd').fill('13');
    await button(page, 'Approve').click();
    await page.getByText('Nothing was sent. Correct fee.').waitFor();
    expect(await inaccessible(page)).toEqual([]);

    await page.getByLabel('fee').fill('0');
    await page.getByText('Nothing was sent.').waitFor({ state: 'detached' });
    await button(page, 'Approve').click();
    await page.getByText(/^Not approved, and asked again.*thirteen is unlucky/).waitFor();
    await page.getByText(/The last approval was rejected/).waitFor();
    await page.getByLabel('usd').fill('.5');
    await button(page, 'I have read it').click();
    await button(page, 'Approve').click();
    await page.getByText("Approved: Approve 'pay'?").waitFor();
    expect(await client.result(task)).toEqual({ fee: 0, cc: '', usd: 0.5 });

    await page.getByRole('link', { name: 'Decided' }).click();
    const decisions = page.getByRole('list', { name: 'Decisions' }).getByRole('listitem');
    await decisions.first().waitFor();
    expect(await decisions.allTextContents()).toEqual([
      expect.stringMatching(/approved refund.*"fee":0,"cc":"","usd":0.5/),
      expect.stringMatching(/answered refund.*"usd":13.*Not accepted.*thirteen is unlucky/),
    ]);
  });

  it('marks a refused and an expired approval, and lists both as decided', async () => {
    const twice = workflow('twice', async (_, flow) => [
      await flow.approval('legal', { expiresMs: 1 }),
      await flow.approval('boss'),
    ]);
    await start('ann', [twice]);
    const task = await client.submit(twice, {});
    await eventually(() => client.refuse(task, { reason: 'no', key: 'boss' }), Boolean);
    await client.result(task);
    const page = await open(`runs/${task.id}`);
    await page
      .getByRole('treeitem', { name: /^legal.*expired/ })
      .locator('.mark.late')
      .waitFor();
    await page
      .getByRole('treeitem', { name: /^boss.*refused/ })
      .locator('.mark.no')
      .waitFor();
    await page.goto(`${http.api.url}/ui/approvals?history`);
    await page.getByText('The request expired in twice').waitFor();
    await page.getByText('refused twice').waitFor();
  });

  it('objects at the field, and submits once although a response is lost', async () => {
    const input = z.object({ count: z.int().max(9).optional(), zip: z.string().nullable() });
    await start('ann', [capability('ship', { input }).handle(() => 'sent')]);
    const page = await open('submit?capability=ship');
    await page.getByLabel('count').pressSequentially('1-2');
    await page.getByText('This is not a number.').waitFor();
    await page.getByLabel('count').fill('10');
    await button(page, 'Submit').click();
    await page.getByText('10 is greater than 9.').waitFor();
    await page.getByLabel('count').fill('05');
    await page.getByLabel('zip').fill('12345');
    await page.route('**/api/v1/tasks', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await button(page, 'Submit').click();
    await page.getByText('The request may have arrived.').waitFor();
    await button(page, 'Submit').click();
    await page.waitForURL('**/ui/runs/*');
    expect((await client.tasks()).map(({ parameters }) => parameters)).toEqual([{ count: 5, zip: '12345' }]);
  });

  it('shows the messages of a cause, and asks before a replay ignores a correction or goes astray', async () => {
    const mail = capability('mail', { input: z.object({ order: z.int() }) }).handle(({ order }) => {
      throw fatal(`HTTP 503 for order ${order}`);
    });
    await start('ann', [mail]);
    const tasks = await Promise.all([1041, 1041, 1042].map((order) => client.submit('mail', { order })));
    const page = await open('failures');
    await page.getByRole('heading', { name: '3 tasks failed, from 1 cause.' }).waitFor();
    const messages = page.getByRole('list', { name: 'Messages' }).getByRole('listitem');
    expect(await messages.allTextContents()).toEqual(['2 × HTTP 503 for order 1041', '1 × HTTP 503 for order 1042']);

    await page.getByTitle(`${tasks[2]!.id}:1`).click();
    await page.getByText(`muster dlq show ${tasks[2]!.id}`).waitFor();
    await button(page, 'Edit the input').click();
    await page.getByLabel('order', { exact: true }).fill('7');
    await page.getByTitle(`${tasks[0]!.id}:1`).click();
    await button(page, 'Replay 3 tasks').click();
    await page.getByText(`1 correction is not saved: ${tasks[2]!.id}:1`).waitFor();
    await button(page, 'Back').click();

    await page.getByLabel('Replay as another capability').fill('mial');
    await button(page, 'Replay 3 tasks').click();
    await page.getByText("No agent is known to offer 'mial'.").waitFor();
    await button(page, 'Back').click();

    await button(page, 'Discard only this one…').click();
    await page.getByLabel(`Reason for permanently discarding ${tasks[0]!.id}:1`).fill('a duplicate');
    await button(page, 'Discard').click();
    await page.getByRole('heading', { name: '2 tasks failed, from 1 cause.' }).waitFor();
    await page.getByTitle(`${tasks[2]!.id}:1`).click();
    expect(await page.getByLabel('order', { exact: true }).inputValue()).toBe('7');
  });

  it('counts a filter that is only typed, and asks before it moves tasks to an unknown capability', async () => {
    const [ann, bob] = await Promise.all(['ann', 'bob'].map((user) => client.submit('mail', {}, { labels: { user } })));
    const page = await open('work?list=tasks&capability=mail');
    await button(page, 'Move…').click();
    await page.getByLabel('Move the tasks to this capability').fill('mial');
    await button(page, 'Preview').click();
    await page.getByText("No agent is known to offer 'mial'.").waitFor();
    await button(page, 'Back').click();
    await page.getByLabel('Label').fill('user=ann');
    await button(page, 'Cancel…').click();
    await button(page, 'Cancel the tasks').click();
    await page.getByRole('region', { name: 'Repairs' }).getByRole('status').waitFor();
    expect((await client.task(ann!.id))?.status).toBe('cancelled');
    expect((await client.task(bob!.id))?.status).not.toBe('cancelled');
  });

  it('promotes only after a confirmation, and follows releases and drains', async () => {
    for (const release of ['one', 'two']) await start(release, [capability('mail').handle(() => 1)], { release });
    await start('solo', [capability('print').handle(() => 1)]);
    const page = await open('fleet');
    const row = (table: string, name: string) =>
      page.getByRole('table', { name: table }).getByRole('row', { name: new RegExp(`^${name}`) });
    await row('Releases', 'one').getByRole('button', { name: 'Promote…' }).dblclick();
    await page.getByText('Give all new work to one?').waitFor();
    await button(page, 'Promote').dispatchEvent('click', { detail: 2 });
    await button(page, 'Back').click();
    await row('Releases', 'one').getByRole('button', { name: 'Canary…' }).click();
    await page.getByLabel('Percentage of new work').fill('100');
    await button(page, 'Start the canary').click();
    await page.getByText('Enter a whole number from 1 to 99.').waitFor();
    await button(page, 'Back').click();
    expect((await client.releases.list()).find(({ status }) => status === 'current')?.name).toBe('two');

    // Without an event, the dashboard would reload only after 30 s.
    await client.releases.promote('one');
    await row('Releases', 'one').getByText('current').waitFor({ timeout: 20_000 });
    await http.ask('POST /api/v1/agents/solo/drain');
    await row('Capabilities', 'print').getByText('all agents draining').waitFor();
  });

  it('names the compensated steps that a restore runs again, and offers no fork that would be refused', async () => {
    const trip = workflow('trip', async (_, flow) => {
      await flow.step('book', () => 1, { undo: () => undefined });
      await flow.step('notify', () => 2);
      await flow.step('pay', () => Promise.reject(fatal('declined')));
    });
    await start('ann', [trip]);
    const page = await open(`runs/${(await client.submit(trip, {})).id}`);
    await page.getByRole('treeitem', { name: /^book.*undone/ }).waitFor();
    await page.getByRole('treeitem', { name: /^notify/ }).click();
    await button(page, 'Restore to after this step…').click();
    await page.getByText("Then 'book', 'notify', 'pay' run again.").waitFor();
    expect(await button(page, 'Fork after this step…').count()).toBe(0);
  });

  it('finds a task by what the screens show of it', async () => {
    await start('ann', [capability('mail').handle(() => Promise.reject(fatal('"SMTP_HOST" is\n  not set')))]);
    const task = await client.submit('mail', {}, { labels: { customer: 'Acme Inc' }, idempotencyKey: 'a' });
    await client.submit('other', {}, { labels: { customer: 'Bits' } });
    await client.outcome(task);
    const page = await open('fleet');
    const shown = [
      '"SMTP_HOST" is not set',
      'UPSTREAM',
      'customer: Acme Inc',
      'customer=Acme Inc',
      `${task.id.slice(0, 12)}…`,
    ];
    for (const typed of shown) {
      await page.getByRole('link', { name: 'Fleet' }).click();
      await page.getByLabel('Search').fill(typed);
      await page.keyboard.press('Enter');
      await page.getByText('1 row on this page').waitFor();
      expect(await page.getByTitle(task.id).count()).toBe(1);
    }
  });

  it('confirms a ballot, and rounds a share', async () => {
    const { body: me } = await http.ask('GET /api/v1/me');
    const vote = await client.votes.open('Ship?', {
      voters: [me.name, 'bob', 'cy'],
      quorum: 'threshold',
      threshold: 0.57,
    });
    const page = await open(`votes/${vote.id}`);
    await page.getByText('Needs 57 % yes').waitFor();
    await button(page, 'Yes…').click();
    await page.getByLabel('Reason for voting yes').fill('it works');
    await page.keyboard.press('Enter');
    await page.getByText('Your ballot was recorded: yes.').waitFor();
    await button(page, 'Yes…').waitFor({ state: 'detached' });
  });
});
