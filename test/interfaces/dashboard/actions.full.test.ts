// Actions in a real browser: each reports its result, keeps its object, and is offered only to those who may take it.
import { agent, type Client, capability, connect } from 'muster';
import type { Browser, Page } from 'playwright-core';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

describeInBrowser('the actions of the dashboard', () => {
  let browser: Browser;
  let client: Client;
  let http: Caller;
  const running: { stop(): Promise<unknown> }[] = [];
  const start = async (...given: Parameters<typeof agent>) => running.push(await agent(...given).start(client));

  beforeAll(async () => {
    browser = await openBrowser();
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    http = await serving(client);
  });
  afterAll(async () => {
    await browser.close();
    await Promise.all([http.stop(), ...running.map((each) => each.stop())]);
    await client.close();
  });

  it('report a replay, and put no other dead letter or cause under the same button', async () => {
    let isRepaired = false;
    const pay = capability('pay').handle((input) => {
      if (!isRepaired) throw Object.assign(new Error('down'), { code: Object(input).code, retryable: false });
    });
    await start('ann', [pay]);
    for (const code of ['FIRST', 'FIRST', 'FIRST', ...'ABCDEFGHIJKL']) await client.submit('pay', { code });
    const { page } = await visit(browser, `${http.api.url}/ui/failures`);
    await page.getByRole('heading', { name: '15 tasks failed' }).waitFor();
    await page.reload();
    isRepaired = true;
    const result = page.getByRole('region', { name: 'Result of the last action' });
    await button(page, 'Replay only this one').click();
    await result.getByText(/^Replayed /).waitFor();
    expect(await result.getByRole('link').getAttribute('href')).toMatch(/^\/ui\/runs\//);
    await page.getByText('This dead letter has been replayed or discarded.').waitFor();
    expect([await button(page, 'Replay only this one').count(), await inaccessible(page)]).toEqual([0, []]);

    await button(page, 'Discard…').click();
    await page.getByLabel('Reason for permanently').fill('  ');
    await page.keyboard.press('Enter');
    await page.getByText('Enter more than spaces.').waitFor();
    await page.getByLabel('Reason for permanently').fill('a test');
    await page.keyboard.press('Enter');
    await result.getByText(/^Discarded \d tasks/).waitFor();
    await page.getByText('No dead letters of this cause remain.').waitFor();

    await page.setViewportSize({ width: 400, height: 720 });
    await page.getByRole('list', { name: 'Causes' }).getByRole('link').last().click();
    await eventually(
      () => page.getByRole('heading', { level: 2, name: /^[A-L]$/ }).boundingBox(),
      (box) => box!.y < 720,
    );
    await button(page, 'Discard…').click();
    await page.goBack();
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
  });

  it('change the priority of a run, and show its repairs and its successor', async () => {
    await start('ben', [
      capability('burn').handle(() => Promise.reject(Object.assign(new Error('hot'), { retryable: false }))),
    ]);
    const spec = {
      name: 'Nightly',
      unique: { key: 'nightly', replace: true },
      tasks: [
        { key: 'a', capability: 'burn' },
        { key: 'b', capability: 'absent' },
      ],
    };
    const { id } = await client.run(spec);
    const { page } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
    await button(page, 'Priority of the run…').click();
    await page.getByLabel('New priority').fill('p0');
    await page.keyboard.press('Enter');
    await page.getByText(`Changed the priority of the run ${id}.`).waitFor();
    expect((await client.task(`${id}.b`))?.priority).toBe('P0');
    await client.outcome(`${id}.a`);
    await client.skip(`${id}.a`, { reason: 'not needed' });
    await page.getByText('1 replayed, skipped or completed').waitFor();
    const successor = await client.run(spec);
    await page.getByRole('link', { name: successor.id }).waitFor();
  });

  it('find a key that looks like a filter, and name the tenant of an empty list', async () => {
    const task = await client.submit('absent', {}, { idempotencyKey: 'tenant:acme:order:9' });
    const { page } = await visit(browser, `${http.api.url}/ui/fleet`);
    await page.getByLabel('Search').fill('tenant:acme:order:9');
    await page.keyboard.press('Enter');
    await page.getByTitle(task.id).waitFor();
    await page.getByLabel('Search').fill('tenant:acme');
    await page.keyboard.press('Enter');
    await page.getByText("Nothing has been submitted yet for the tenant 'acme'.").waitFor();
  });

  it('show a viewer the votes of a session, and no button that would be refused', async () => {
    const session = await client.sessions.start('slow');
    await session.propose({ type: 'modify', target: 'db' });
    await session.complete({ outcome: 'It was the cache' });
    await client.votes.open('Roll back?', { session: 'slow', voters: ['bob'] });
    const viewer = { id: 'k1', kind: 'key', label: 'Wall screen', roles: ['viewer'] } as const;
    const readOnly = await serving(client, { authenticator: { authenticate: async () => viewer } });
    running.push(readOnly);
    const { page, faults } = await visit(browser, `${readOnly.api.url}/ui/approvals`);
    await page.getByText('Its session has ended').waitFor();
    await page.getByRole('link', { name: 'View session' }).click();
    await page.getByRole('link', { name: 'Roll back?' }).click();
    await page.getByText(/Closes on .*Session slow/).waitFor();
    expect(await page.getByRole('main').getByRole('button').count()).toBe(0);
    await page.getByRole('link', { name: 'Fleet' }).click();
    await page.getByRole('table', { name: 'Capabilities' }).waitFor();
    expect([await page.getByRole('main').getByRole('button').count(), faults]).toEqual([0, []]);
  });
});
