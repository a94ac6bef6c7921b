// The lists of work and threads, the search box, and the Fleet and Sessions screens, in a real browser.
import { agent, type Client, capability, connect, workflow } from 'muster';
import type { Browser, Page } from 'playwright-core';
import { aCard } from '../../core/registry/store-world.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const MARKUP = '<img src=x onerror=alert(1)>';

const draft = capability('draft').handle(() => 'text');
const charge = capability('charge').handle(() => {
  throw Object.assign(new Error(`card declined ${MARKUP}`), { retryable: false });
});
const article = workflow('article', (_, flow) => flow.task('first version', 'draft', {}));

describeInBrowser('the lists of the dashboard', () => {
  let client: Client;
  let http: Caller;
  let browser: Browser;
  let ann: { stop(): Promise<unknown> };
  let failed: string;
  const open = (place: string) => visit(browser, `${http.api.url}/ui/${place}`);
  const names = (page: Page) => page.locator('tbody th a > span:first-child').allTextContents();

  beforeAll(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    [http, browser] = await Promise.all([serving(client), openBrowser()]);
    ann = await agent('ann', [draft, charge, article]).start(client);
    await client.result(await client.submit('article', {}, { labels: { team: 'web' } }));
    failed = (await client.submit('charge', {}, { labels: { team: 'shop' } })).id;
    await client.outcome(failed);
  });
  afterAll(async () => {
    await Promise.all([browser.close(), http.stop(), ann.stop()]);
    await client.close();
  });

  it('lists roots by name, and keeps the filters in the URL and across lists', async () => {
    const { page, faults } = await open('work');
    await page.getByText(`card declined ${MARKUP}`).waitFor();
    expect((await names(page)).sort()).toEqual(['article', 'charge']);
    await page.getByLabel('State').selectOption('completed');
    await page.getByRole('link', { name: 'team=web' }).click();
    await page.waitForURL('**/work?list=executions&state=completed&label=team%3Dweb');
    await page.reload();
    await page.getByLabel('Text').fill('first version');
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'Search steps and subtasks too' }).click();
    await page.getByRole('link', { name: 'article / first version' }).waitFor();
    expect(faults).toEqual([]);
  });

  it('searches from the top bar by text, filters or id', async () => {
    const { page, faults } = await open('fleet');
    const search = async (typed: string, url: string): Promise<void> => {
      await page.getByRole('textbox', { name: 'Search' }).fill(typed);
      await page.keyboard.press('Enter');
      await page.waitForURL(`**/ui/${url}`);
    };
    await search('declined', 'work?list=executions&text=declined');
    await page.getByRole('link', { name: 'charge' }).waitFor();
    await search('state:failed label:team=web since:1h', 'work?list=executions&state=failed&label=team%3Dweb&since=1h');
    await page.getByText('No execution matches.').waitFor();
    await search(failed, `runs/${failed}`);
    expect(faults).toEqual([]);
  });

  it('moves and cancels the tasks of a filter after a preview', async () => {
    const moved = await client.submit('darft', {});
    const refused = await client.submit('darft', {}, { requiresApproval: true });
    const { page, faults } = await open('work?list=tasks&capability=darft');
    const press = (name: string) => page.getByRole('button', { name }).click();
    await press('Move…');
    await page.getByLabel('Move the tasks to').fill('draft');
    await press('Preview');
    await page.getByText(`${refused}: its approval`).waitFor();
    await press('Move the tasks');
    await page.getByText("1 task moved to 'draft'").waitFor();
    expect(await client.result(moved)).toBe('text');
    await press('Cancel…');
    await press('Cancel the tasks');
    expect((await client.outcome(refused)).status).toBe('cancelled');
    expect(faults).toEqual([]);
  });

  it('shows that the failures are loading', async () => {
    const { page } = await open('fleet');
    await page.route('**/dead-letters/groups*', () => undefined);
    await page.goto(`${http.api.url}/ui/failures`);
    await page.getByText('Loading failures…').waitFor();
  });

  it('does not claim that nothing matches before everything has been searched', async () => {
    const { page } = await open('fleet');
    await page.route('**/api/v1/executions?*', (route) => route.fulfill({ json: { items: [], next: 'older' } }));
    await page.getByRole('link', { name: 'Work', exact: true }).click();
    await page.getByText('No match so far. Older items have not been searched yet.').waitFor();
  });

  it('shows an open breaker beside its capability, and folds offline agents', async () => {
    const { agents } = client.instance.ports;
    await agents.join(aCard('bob'), 'bob-aaaaaa', 'full', 1);
    await eventually(
      () => agents.find('bob'),
      (bob) => bob?.status === 'offline',
    );
    await http.ask('POST /api/v1/breakers/capability:charge/open', { body: { reason: 'the bank is down' } });
    const { page } = await open('fleet');
    await page.getByRole('row', { name: /^charge breaker open/ }).waitFor();
    const button = page.getByRole('button', { name: 'Show 1 offline agent' });
    await button.waitFor();
    expect(await page.getByRole('link', { name: 'bob' }).count()).toBe(0);
    await button.click();
    await page.getByRole('link', { name: 'bob' }).waitFor();
  });

  it('leads from Now to a session action that awaits approval', async () => {
    const session = await client.sessions.start('outage', { topic: 'Why do payments fail?' });
    await session.post({ category: 'observation', content: 'The pool is full', confidence: 0.9 });
    await session.propose({ type: 'modify', target: 'pool size' });
    const { page } = await open('');
    await page.getByRole('listitem').filter({ hasText: 'in session outage' }).getByRole('link').click();
    await page
      .getByRole('region', { name: /proposes to/ })
      .getByRole('button', { name: 'Approve' })
      .waitFor();
    await page.getByText('The pool is full').waitFor();
    expect(await page.getByText('The first').count()).toBe(0);
  });

  it('filters threads, and shows their messages as they arrive', async () => {
    await client.threads.open('Lunch', { with: ['bob'] });
    const { id } = await client.threads.open('Refund', { with: ['ann'], task: failed });
    const { page, faults } = await open('threads?agent=ann');
    await page.getByRole('link', { name: 'Refund' }).waitFor();
    expect(await page.getByRole('link', { name: 'Lunch' }).count()).toBe(0);
    await page.getByRole('link', { name: 'Refund' }).click();
    await page.getByText('No messages yet.').waitFor();
    await client.threads.send(id, MARKUP, { metadata: { order: 7 } });
    await page.getByRole('list', { name: 'Messages' }).getByText(MARKUP).waitFor();
    expect([await inaccessible(page), faults]).toEqual([[], []]);
    await page.getByRole('link', { name: failed }).click();
    await page.waitForURL(`**/runs/${failed}`);
  });

  it.each(['work', 'work?list=tasks&since=1h', 'work?list=workflows', 'threads', 'sessions', 'fleet'])(
    '%s is accessible, and breaks no word of a table',
    async (place) => {
      const { page } = await open(place);
      await page.getByRole('table').first().waitFor();
      for (const [colorScheme, width] of [
        ['light', 1440],
        ['dark', 400],
      ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 800 });
        expect([width, await inaccessible(page), await page.evaluate(BROKEN_WORDS)]).toEqual([width, [], []]);
      }
    },
  );

  it('fits the form for a new task into 400 px, with a long capability name', async () => {
    const { page } = await open(`submit?capability=${'transcribe-'.repeat(5)}audio`);
    await page.setViewportSize({ width: 400, height: 800 });
    await page.getByLabel('Capability').waitFor();
    expect(await page.evaluate(BROKEN_WORDS)).toEqual([]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(400);
  });
});

/** Runs in the browser: the words of up to 12 letters that span two lines. */
const BROKEN_WORDS = `[...document.querySelectorAll('table *, .tabs *')].flatMap(({ childNodes }) => [...childNodes])
  .filter((node) => node.nodeType === Node.TEXT_NODE && !node.parentElement.closest('.mono'))
  .flatMap((node) => [...node.data.matchAll(/\\b[A-Za-z]{2,12}\\b/g)].filter((word) => {
    const range = new Range();
    range.setStart(node, word.index);
    range.setEnd(node, word.index + word[0].length);
    return new Set([...range.getClientRects()].map(({ top }) => top)).size > 1;
  }).map(([word]) => word))`;
