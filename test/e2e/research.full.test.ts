// The application in examples/research, started with its one command and used in Chromium.
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { Foreign } from '../protocol/foreign.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../support/browser.js';
import { eventually } from '../support/eventually.js';
import { type ModelServer, modelServer } from '../support/model-server.js';
import { aFolder, type Program, printed, root, run } from '../support/muster-program.js';

const SEARCH = { text: 'Let me look.', toolCalls: [{ name: 'search', input: { keywords: 'budget' } }] };
const usage = { input: 10_000, output: 1000 };

let browser: Browser;
let foreign: Foreign;
let models: ModelServer;
let program: Program;

/** Resolves to the address of the page. */
async function start(environment: Record<string, string> = {}): Promise<string> {
  program = run(aFolder(), [join(root, 'examples/research/server.mjs')], {
    ...foreign.settings,
    PORT: '0',
    ANTHROPIC_API_KEY: '',
    OPENAI_API_KEY: '',
    MODEL_URL: '',
    ANTHROPIC_BASE_URL: models.url,
    OPENAI_BASE_URL: models.url,
    ...environment,
  });
  await printed(program, 'Ctrl-C stops everything');
  return /Open (\S+)/.exec(program.out())![1]!;
}

const click = (page: Page, name: string) => page.getByRole('button', { name }).click();
const shown = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
const paragraphs = (page: Page) => page.locator('#output p').allTextContents();
const taskOf = (page: Page) => new URL(page.url()).searchParams.get('id')!;

/** The page shows an estimate only if a kill has interrupted a call. */
async function expectEstimate(page: Page): Promise<number | undefined> {
  const usd = (await foreign.client.costs({ root: taskOf(page) })).estimated?.usd;
  const amounts = (await page.textContent('#estimate'))!.match(/estimated \$\d\.\d+/g);
  expect(amounts).toEqual(usd === undefined ? null : [`estimated $${usd.toFixed(4)}`]);
  return usd;
}

describeInBrowser('the research example', () => {
  beforeAll(async () => {
    [browser, foreign, models] = await Promise.all([openBrowser(), Foreign.open(), modelServer()]);
  });
  afterEach(async () => {
    program.process.kill('SIGTERM');
    // The output closes only when the agent and `muster up` have exited too.
    expect(await program.ended).toBe(0);
    models.reset();
  });
  afterAll(() => Promise.all([browser.close(), foreign.close(), models.stop()]));

  it('labels the scripted model, and shows its exact report after a kill and a reload', async () => {
    const url = await start();
    const { page, faults } = await visit(browser, url, { viewport: { width: 400, height: 800 } });
    await shown(page, 'Scripted model with invented prices');
    await click(page, 'Start');
    await shown(page, /^From \S+\.md/);
    await click(page, 'Kill the agent');
    await eventually(program.out, (out) => out.match(/Try: kill/g)!.length === 2);
    await page.reload();
    await shown(page, 'Accept this report?');
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      expect(await inaccessible(page)).toEqual([]);
    }
    await click(page, 'Reject');
    await shown(page, 'Rejected');
    const { report } = (await foreign.client.result(taskOf(page))) as { report: string };
    await eventually(
      () => paragraphs(page),
      (all) => all.at(-1) === report,
    );
    const question = await page.getByLabel('Question').inputValue();
    expect(await paragraphs(page)).toEqual(['I will search the manual.', `Search: ${question}`, report]);
    expect(await page.textContent('#cost')).toMatch(/^\$0\.00\d\d of \$0\.25 \(invented prices\) · [1-9]\d+ tokens$/);
    await expectEstimate(page);
    expect([faults, models.calls]).toEqual([[], []]);

    const foreignSite = { method: 'POST', body: '{"question":"a"}', headers: { origin: 'http://127.0.0.1:1' } };
    expect((await fetch(`${url}/start`, foreignSite)).status).toBe(403);
    await page.goto(`${url}/?id=unknown`);
    await shown(page, 'This task does not exist');
  });

  it.each([
    ['ANTHROPIC_API_KEY', 'claude-haiku-4-5', '$0.0300'],
    ['OPENAI_API_KEY', 'gpt-5-mini', '$0.0090'],
    ['MODEL_URL', 'local', '$0.0240'],
  ])('with %s, survives a reload and SIGKILL in mid-stream, and repeats no finished call', async (key, model, usd) => {
    const stalls = (index: number) => index === 2 && new Promise(() => undefined);
    const report = 'Budgets cap <b>spending</b>.\n\nSource: budgets.md';
    models.next({ ...SEARCH, usage }, { text: 'Half an answer', beforePiece: stalls }, { text: report, usage });
    const environment = key === 'MODEL_URL' ? { MODEL_URL: models.url, MODEL_PRICE: '1/2' } : { [key]: 'test' };
    const { page, faults } = await visit(browser, await start(environment));
    await shown(page, `${model} answers`);
    await page.getByLabel('Question').fill('What is a budget?');
    await click(page, 'Start');
    await shown(page, 'Half an');
    await page.reload();
    await shown(page, 'Half an');
    expect(await paragraphs(page)).toEqual([SEARCH.text, 'Search: budget', 'Half an ']);

    process.kill(Number(/kill -9 (\d+)/.exec(program.out())![1]), 'SIGKILL');
    await click(page, 'Accept');
    await shown(page, 'Accepted');
    await shown(page, 'Source: budgets.md');
    expect(await paragraphs(page)).toEqual([SEARCH.text, 'Search: budget', report]);
    expect(await foreign.client.result(taskOf(page))).toEqual({ report, approved: true });
    // Only the interrupted call is made again, also after the replay that follows the review.
    expect(models.calls.map(({ toolResults }) => toolResults.length)).toEqual([0, 1, 1]);
    expect(models.calls[2]!.toolResults[0]).toContain('budgets.md');
    expect(await page.textContent('#cost')).toBe(`${usd} of $0.25 · 22000 tokens`);
    expect(await expectEstimate(page)).toBeGreaterThan(0);
    expect(faults).toEqual([]);
  });

  it('continues in an open page after a restart of the server', async () => {
    const stalls = (index: number) => index === 1 && new Promise(() => undefined);
    models.next(SEARCH, { text: 'Half an answer', beforePiece: stalls }, 'Whole');
    const url = await start({ ANTHROPIC_API_KEY: 'test' });
    const { page } = await visit(browser, url);
    await click(page, 'Start');
    await shown(page, 'Half');
    program.process.kill('SIGTERM');
    await program.ended;
    await start({ ANTHROPIC_API_KEY: 'test', PORT: new URL(url).port });
    await click(page, 'Accept');
    await shown(page, 'Whole');
    expect(await paragraphs(page)).toEqual([SEARCH.text, 'Search: budget', 'Whole']);
  });

  it("shows a provider's refusal of the key", async () => {
    models.reset({ status: 401 });
    const { page } = await visit(browser, await start({ ANTHROPIC_API_KEY: 'wrong' }));
    await click(page, 'Start');
    await shown(page, /^Failed: .*authentication_error/);
  });
});
