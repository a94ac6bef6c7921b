// The forms in a real browser, with two releases of one capability and an agent that is offline.
import { agent, type Client, capability, connect } from 'muster';
import type { Browser, Page } from 'playwright-core';
import { z } from 'zod';
import { describeInBrowser, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

describeInBrowser('the forms', () => {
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

  it('use the schema of the release that will run the task', async () => {
    const [v1, v2] = [z.object({ name: z.string() }), z.object({ title: z.string(), pages: z.int() })];
    await start('rep-v1', [capability('report', { input: v1 }).handle(() => 'v1')], { release: 'v1' });
    await start('rep-v2', [capability('report', { input: v2 }).handle(() => 'v2')], { release: 'v2' });
    const { body: pinned } = await http.ask('GET /api/v1/capabilities/report/offer?pinned_to=v1');
    expect(pinned).toMatchObject({ agents: 1, release: 'v1', parameters: { required: ['name'] } });
    const capabilities = [{ name: 'mail', parameters: { to: 'str' } }];
    const card = { agent_id: 'mailer', agent_name: 'Mailer', capabilities, replicas: true, lease_seconds: 1 };
    await http.ask('POST /register', { body: card });
    const { page } = await visit(browser, `${http.api.url}/ui/submit?capability=report`);
    await page.getByLabel('pages').fill('3');
    await page.keyboard.press('Enter');
    await page.getByText('Nothing was sent. Correct title.').waitFor();
    await button(page, 'Use an empty string').click();
    await button(page, 'Submit').click();
    await page.getByRole('heading', { name: 'report completed' }).waitFor();
    expect(await client.tasks()).toMatchObject([{ parameters: { title: '', pages: 3 }, release: 'v2' }]);

    await eventually(
      () => http.ask('GET /agents?capability=mail'),
      ({ body }) => body.items[0]?.status === 'offline',
    );
    await page.goto(`${http.api.url}/ui/submit?capability=mail`);
    await page.getByText('No agent offers mail now.').waitFor();
    await page.getByLabel('to', { exact: true }).waitFor();

    await page.getByRole('link', { name: 'Several tasks' }).click();
    const submitRun = async (pages: unknown): Promise<void> => {
      const tasks = [
        { key: 'a', capability: 'mail', parameters: { to: 'ann' } },
        { key: 'b', capability: 'report', parameters: { title: 'Q1', pages }, after: ['a'] },
      ];
      await page.getByLabel('The run, as JSON').fill(JSON.stringify({ tasks }));
      await button(page, 'Submit the run').click();
    };
    await submitRun('x');
    await page.getByText('Nothing was sent. Task b, parameters.pages: This has the type string.').waitFor();
    await submitRun(3);
    await page.getByText("No agent is known to offer 'mail'.").waitFor();
    expect(await client.tasks()).toHaveLength(1);

    const dead = await client.submit('report', { pages: 'three' });
    await client.outcome(dead);
    await page.goto(`${http.api.url}/ui/failures`);
    await button(page, 'Edit the input').click();
    await page.getByLabel('pages').fill('3');
    await button(page, 'Save').click();
    await page.getByText('Nothing was sent. Correct title.').waitFor();
  });

  it('have the schema for credentials that are limited to the capability', async () => {
    await start('biller', [capability('bill', { input: z.object({ order: z.string() }) }).handle(() => null)]);
    const principal = { id: 'k', kind: 'key', roles: ['operator'], scope: { capabilities: ['bill'] } };
    const scoped = await serving(client, { authenticator: { authenticate: async () => principal } as never });
    running.push(scoped);
    expect((await scoped.ask('GET /api/v1/capabilities/report/offer')).status).toBe(403);
    const { page } = await visit(browser, `${scoped.api.url}/ui/submit`);
    await button(page, 'Submit').click();
    await page.getByText('Nothing was sent. Correct order.').waitFor();
  });

  it('accept the input of either release during a canary', async () => {
    const [v3, v4] = [z.object({ name: z.string() }), z.object({ title: z.string() })];
    await start('sum-v3', [capability('sum', { input: v3 }).handle(() => null)], { release: 'v3' });
    await start('sum-v4', [capability('sum', { input: v4 }).handle(() => null)], { release: 'v4' });
    await client.releases.promote('v3');
    await client.releases.promote('v4', { percent: 50 });
    const { page } = await visit(browser, `${http.api.url}/ui/submit?capability=sum`);
    await page.getByLabel(/as JSON/).fill('{"title":"Q1"}');
    await button(page, 'Submit').click();
    await page.getByRole('heading', { name: 'sum completed' }).waitFor();
    expect(await client.tasks({ capability: 'sum' })).toMatchObject([{ release: 'v4' }]);
  });

  it('keep the dead letter after Back, and what was typed after a failure', async () => {
    const fail = () => Promise.reject(Object.assign(new Error('down'), { code: 'DOWN', retryable: false }));
    await start('payer', [capability('pay').handle(fail)]);
    const die = async (usd: number) => {
      const count = await client.instance.ports.letters.count();
      await client.submit('pay', { usd });
      await eventually(
        () => client.instance.ports.letters.count(),
        (now) => now > count,
      );
    };
    await die(11);
    const { page } = await visit(browser, `${http.api.url}/ui/failures?capability=pay`);
    await page.getByRole('link', { name: 'View execution' }).click();
    await die(90_000);
    await page.goBack();
    await page.getByRole('list', { name: 'Dead letters' }).getByRole('listitem').nth(1).waitFor();
    await button(page, 'Replay only this one').waitFor();
    expect(await page.locator('.letter').innerText()).toContain('"usd": 11');

    await page.route('**/discard', (route) => route.abort());
    await button(page, 'Discard only this one…').click();
    await page.getByLabel('Reason for permanently').fill('a duplicate');
    await page.keyboard.press('Enter');
    await page.getByText('No confirmation of "Discard only this one"').waitFor();
    await button(page, 'Discard only this one…').click();
    expect(await page.getByLabel('Reason for permanently').inputValue()).toBe('a duplicate');
  });
});
