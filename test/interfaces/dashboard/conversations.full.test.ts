// The list of conversations and the screen of one, in a real browser.
import { randomUUID } from 'node:crypto';
import { convertToModelMessages, stepCountIs, streamText } from 'ai';
import { chat, chatHandler } from 'muster/chat';
import type { Browser } from 'playwright-core';
import { keysFor } from '../../../src/app/catalog.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import type { Scope } from '../../../src/core/access/contract.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

const MARKUP = '<img src=x onerror=alert(1)>';

const model = scripted((_, { prompt }) => {
  const last = prompt.at(-1)!;
  if (last.role === 'tool') return 'It is refunded.';
  const said: string = Object(last.content[0]).text;
  if (said === 'break') throw Object.assign(new Error('the provider has no such model'), { retryable: false });
  return said === 'refund' ? [['refund', { usd: 25, password: 'hunter2' }]] : `You said ${said}`;
});
const support = chat('support', async ({ messages, ai }) =>
  streamText({
    model: ai.model(model),
    tools: ai.tools({ refund: toolOf(() => 'paid') }, { approve: ['refund'] }),
    messages: await convertToModelMessages(messages),
    stopWhen: stepCountIs(3),
    onError() {},
  }),
);

describeInBrowser('conversations on the dashboard', () => {
  let browser: Browser;
  let fleet: World;
  let http: Caller;
  let desk: ApiKeys;

  beforeAll(async () => {
    [browser, fleet] = await Promise.all([openBrowser(), world({ settings: { MUSTER_API_RATE: 0 } })]);
    await Promise.all([fleet.manager(), fleet.join('helpdesk', [support])]);
    const { config, ports } = fleet.client.instance;
    const store = new RedisKeyStore(fleet.redis, keysFor(fleet.keyPrefix));
    desk = new ApiKeys({ ...ports, store, actor: 'tester' });
    http = await serving(fleet.client, { authenticator: openAccess(config, store, ports.clock, false) });
  });
  afterAll(async () => {
    await Promise.all([browser?.close(), http?.stop()]);
    await fleet?.close();
  });

  /** Resolves when the turn has ended. An earlier `id` edits that message. */
  async function say(user: string, tenant: string, text: string, { id = randomUUID() as string, kind = 'new' } = {}) {
    const handler = chatHandler(support, {
      client: fleet.client,
      authorize: () => ({ user, tenant, mayDecide: () => true }),
    });
    const message = { id, role: 'user', parts: [{ type: 'text', text }] };
    const body = JSON.stringify({ id: 'help', action: 'send', request: randomUUID(), kind, message });
    const headers = { 'content-type': 'application/json' };
    await (await handler(new Request('http://localhost/chat', { method: 'POST', headers, body }))).text();
  }

  async function signIn(role: 'viewer' | 'operator', scope?: Scope) {
    const { page } = await visit(browser, `${http.api.url}/ui/work`);
    await page.locator('input[type=password]').fill((await desk.create({ label: 'kim', role, scope })).key);
    const faults: string[] = [];
    page.on('response', (response) => void (response.status() > 401 && faults.push(response.url())));
    page.on('pageerror', (error) => faults.push(String(error)));
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'Conversations' }).click();
    return { page, faults };
  }

  it("shows every turn to a tenant's viewer, follows an open one, and links to executions and back", async () => {
    await say('ann', 'acme', MARKUP);
    await say('ann', 'acme', 'break', { id: 'second' });
    await say('bob', 'bits', 'a secret of bits');
    const refunded = say('ann', 'acme', 'refund', { id: 'second', kind: 'edit' });
    const { page, faults } = await signIn('viewer', { tenants: ['acme'], capabilities: ['support'] });
    await page.getByRole('link', { name: MARKUP }).waitFor();
    expect([await page.locator('tbody tr').count(), await inaccessible(page)]).toEqual([1, []]);
    await page.getByRole('link', { name: MARKUP }).click();
    const turn = (number: number) => page.getByRole('article', { name: `Turn ${number}` });
    await turn(3).getByRole('link', { name: 'Awaiting approval' }).waitFor();
    expect(await turn(1).textContent()).toMatch(/completed\$0\.0.*ann, .*You said <img/);
    expect(await turn(2).textContent()).toMatch(/failedreplaced.*break.*MODEL_CALL_FAILED: The model could not answer/);
    expect(await turn(3).textContent()).toContain('refund {"usd":25,"password":"[redacted]"}');
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await inaccessible(page)).toEqual([]);
    }
    const { task, key } = (await fleet.client.approvals())[0]!;
    await fleet.client.approve(task, { key });
    await Promise.all([refunded, turn(3).getByText('It is refunded.').waitFor()]);
    await turn(3).getByRole('link', { name: 'Execution' }).click();
    await page.getByRole('region', { name: 'Output' }).getByText('It is refunded.').waitFor();
    await page.getByRole('link', { name: 'Open the conversation' }).click();
    await turn(1).waitFor();
    // The tenant has no record, and so no budget to show.
    expect(faults.filter((url) => !url.endsWith('/tenants/acme'))).toEqual([]);
  });

  it('filters by owner, and pages through turns whose executions are gone', async () => {
    const { conversations } = fleet.client.instance.ports;
    const name = { id: 'old', chat: 'support', owner: 'cy', key: 'help' };
    for (let n = 1; n <= 22; n++) {
      const question = { id: `q${n}`, role: 'user' as const, parts: [{ type: 'text', text: `question ${n}` }] };
      const answer = { id: `a${n}`, role: 'assistant' as const, parts: [] };
      const turn = { task: `gone-${n}`, user: 'cy', question, answer, submission: { kept: 0 } };
      await conversations.append(name, turn, {
        title: 'Last month, in a title that is too long for one line of a phone',
        retentionMs: 600_000,
      });
      await conversations.change('old', n, 'open', { state: 'stopped', answer });
    }
    const { page, faults } = await signIn('operator');
    await page.getByLabel('Owner').fill('nobody');
    await page.keyboard.press('Enter');
    await page.getByText('No conversation matches.').waitFor();
    await page.getByRole('button', { name: 'owner: nobody' }).click();
    await page.getByRole('link', { name: 'Last month' }).waitFor();
    await page.setViewportSize({ width: 390, height: 800 });
    expect(await inaccessible(page)).toEqual([]);
    await page.getByRole('link', { name: 'Last month' }).click();
    await page.getByRole('link', { name: 'Earlier turns' }).click();
    await page.getByText('question 1', { exact: true }).waitFor();
    expect(await page.getByText('Execution not available').count()).toBe(2);
    await page.getByRole('link', { name: 'Later turns' }).click();
    await page.getByText('question 22').waitFor();
    expect([await page.getByRole('article').count(), faults]).toEqual([20, []]);
  });
});
