// The panel of a selected task or step in a real browser: errors, conversations, artifacts and actions.
import { readFileSync } from 'node:fs';
import { generateText, stepCountIs } from 'ai';
import { agent, type Client, capability, connect, type RunningAgent, workflow } from 'muster';
import { durable } from 'muster/ai';
import type { Browser } from 'playwright-core';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { type Caller, serving } from '../../support/http.js';

const MARKUP = '<img src=x onerror=alert(1)>';

const fetchPage = capability('fetch').handle(() => {
  const cause = Object.assign(new Error(`refused ${MARKUP}`), { code: 'ECONNREFUSED' });
  throw Object.assign(new Error('no source', { cause }), { retryable: false });
});
const research = workflow('research', (_, flow) => flow.task('read source', 'fetch', {}));
const report = workflow('report', (_, flow) => flow.task('gather facts', research, {}));
const write = capability('write').handle(async (_, context) => {
  await context.artifact('draft.html', MARKUP, { type: 'text/html' });
  await context.spend({ usd: 1.5 });
});
const digest = workflow('digest', async (_, flow) => [
  await flow.task('one', 'write', {}),
  await flow.task('two', 'write', {}),
]);
const model = scripted(({ results }) => (results.length === 0 ? [['refund', { usd: 25 }]] : `Done ${MARKUP}`));
const support = workflow('support', async (_, flow) => {
  const ai = durable(flow);
  flow.context.log.info('outside the steps');
  const refund = toolOf(() => {
    flow.context.log.info('paying');
    return 'refunded';
  });
  const tools = ai.tools({ refund }, { approve: ['refund'] });
  await generateText({ model: ai.model(model), tools, stopWhen: stepCountIs(5), prompt: 'It arrived broken.' });
});

describeInBrowser('the panel', () => {
  let browser: Browser;
  let client: Client;
  let http: Caller;
  let ann: RunningAgent;
  beforeAll(async () => {
    const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACE_URL: 'http://127.0.0.1:16686/trace/{trace_id}' };
    client = await connect({ memory: true, settings });
    [browser, http, ann] = await Promise.all([
      openBrowser(),
      serving(client),
      agent('ann', [fetchPage, research, report, write, digest, support]).start(client),
    ]);
  });
  afterAll(async () => {
    await Promise.all([browser.close(), http.stop(), ann.stop()]);
    await client.close();
  });
  const open = async (id: string) => {
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
    return { page, faults, panel: page.getByRole('complementary') };
  };

  it('leads from a failed workflow to the nested cause, and back', async () => {
    const trace = 'ab'.repeat(16);
    const headers = { traceparent: `00-${trace}-${'cd'.repeat(8)}-01` };
    const { id } = (await http.ask('POST /api/v1/tasks', { body: { capability: 'report' }, headers })).body;
    await client.outcome(id);
    const { page, faults, panel } = await open(id);
    const error = panel.getByRole('region', { name: 'Error' });
    await error.getByRole('link', { name: 'read source' }).click();
    await panel.getByRole('heading', { name: 'read source failed' }).waitFor();
    expect(await error.textContent()).toMatch(/^ECONNREFUSED refused <img/);
    expect(await panel.getByRole('link', { name: trace }).getAttribute('href')).toBe(
      `http://127.0.0.1:16686/trace/${trace}`,
    );
    const ancestors = panel.getByRole('list', { name: 'Ancestors' }).getByRole('link');
    expect(await ancestors.allTextContents()).toEqual(['report', 'gather facts']);
    expect([await inaccessible(page), faults]).toEqual([[], []]);
  });

  it('approves a tool call, and shows a model call as a conversation', async () => {
    const { id } = await client.submit(support, {});
    const { page, faults, panel } = await open(id);
    const conversation = panel.getByRole('region', { name: 'Conversation' });
    await conversation.getByText('It arrived broken.').waitFor();
    await panel.getByRole('region', { name: 'Call refund?' }).getByRole('button', { name: 'Approve' }).click();
    await client.result(id);
    const { number } = (await client.workflows.steps(id)).at(-1)!;
    await page.goto(`${http.api.url}/ui/runs/${id}?step=${number}`);
    await conversation.getByText(`Done ${MARKUP}`).waitFor();
    expect(await conversation.textContent()).toMatch(
      /broken.*gpt-4o · 10 in · 5 out · \$0.*refund.*25.*approved by.*refunded/,
    );
    expect(await inaccessible(page)).toEqual([]);
    await conversation.getByRole('link', { name: 'refund' }).click();
    const logs = panel.getByRole('region', { name: 'Logs' });
    await logs.getByText('paying').waitFor();
    expect([await logs.getByRole('listitem').count(), faults]).toEqual([1, []]);
  });

  it('raises a spent budget, and downloads an artifact', async () => {
    const { id } = await client.submit(digest, {}, { budget: { usd: 1 } });
    await client.outcome(id);
    const { page, panel } = await open(id);
    await panel.getByRole('button', { name: 'Raise the budget and replay…' }).click();
    await page.getByLabel('New total limits').fill('usd=9');
    await page.keyboard.press('Enter');
    await panel.getByRole('heading', { name: 'digest completed' }).waitFor();
    await panel.getByText(/spent of \$9\.00/).waitFor();
    await page.goto(`${http.api.url}/ui/runs/${(await client.workflows.steps(id)).at(-1)!.task}`);
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      panel.getByRole('button', { name: 'Download' }).click(),
    ]);
    expect([download.suggestedFilename(), readFileSync(await download.path(), 'utf8')]).toEqual(['draft.html', MARKUP]);
  });
});
