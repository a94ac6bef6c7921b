// What the user of a chat sees, through the class behind useChat.
import { convertToModelMessages, lastAssistantMessageIsCompleteWithToolCalls, streamText } from 'ai';
import { agent, type RunningAgent } from 'muster';
import { type ChatHandlerOptions, chat, chatHandler } from 'muster/chat';
import { checkWorkflows, ManualWorld, rehearseWorkflows, scriptedModel } from 'muster/testing';
import { connect } from '../../../src/app/client/connect.js';
import { eventually } from '../../support/eventually.js';
import { LONG, type ShopOptions, shop } from './shop.js';
import { linesOf, openTab, stored, type TabOptions } from './tab.js';

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

const asHeader = (request: Request) => ({ user: request.headers.get('x-user')!, mayDecide: () => true });

async function open(route: Partial<ChatHandlerOptions> = {}, options: ShopOptions = {}) {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_DRAIN_MS: 1 } });
  const effects: string[] = [];
  const desk = shop({ onEffect: (effect) => effects.push(effect), ...options });
  const running = await desk.agent().start(client);
  closers.push(() => running.stop().then(() => client.close()));
  const handler = chatHandler('support', { client, authorize: asHeader, ...route });
  const tab = (given?: TabOptions) => {
    const opened = openTab(handler, given);
    closers.push(opened.close);
    return opened;
  };
  const post = (body: unknown, headers: Record<string, string> = {}) =>
    handler(
      new Request('http://shop.test/api/chat', {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'x-user': 'ann', ...headers },
        body: typeof body === 'string' ? body : JSON.stringify(body),
      }),
    );
  const lastPrompt = () => desk.model.requests.at(-1)!.prompt.slice(1);
  return { client, running, handler, effects, model: desk.model, tab, post, lastPrompt };
}

const REFUNDED = 'One moment. | tool-refund output-available | data-approval approved | refund gave: done A1';
const REFUSED = /^One moment\. \| tool-refund output-error \| data-approval refused \| refund failed: /;

describe('history', () => {
  it('is shown after a reload, in a second tab, and to the model', async () => {
    const { tab, lastPrompt } = await open();
    const [first, second] = [tab(), tab()];
    await first.say('hello');
    await second.shows('hello', 'You said: hello');
    await second.say('again');
    for (const page of [first, second, tab()]) await page.shows('hello', 'You said: hello', 'again', 'You said: again');
    expect(lastPrompt().map(({ role }) => role)).toEqual(['user', 'assistant', 'user']);
  });

  it('has one order for messages that several tabs send at once', async () => {
    const { tab, model, handler } = await open();
    const pages = [tab(), tab(), tab(), tab()];
    await Promise.all(pages.map((page, n) => page.say(`m${n}`)));
    const lines = linesOf((await stored(handler)).messages);
    expect(model.requests.flatMap(({ text }) => [text, `You said: ${text}`])).toEqual(lines);
    expect(model.requests.map(({ prompt }) => prompt.length)).toEqual([2, 4, 6, 8]);
    for (const page of pages) await page.shows(...lines);
  });

  it('gives the model a window, and the page earlier turns on request', async () => {
    const { tab, model, lastPrompt } = await open({}, { window: 2 });
    const writer = tab({ follows: false });
    for (let n = 1; n <= 53; n++) await writer.say(`m${n}`);
    expect([model.requests.length, lastPrompt().length]).toEqual([53, 5]);
    const page = tab();
    await eventually(page.lines, (lines) => lines.length === 100);
    expect([page.lines()[0], page.transport.hasEarlier]).toEqual(['m4', true]);
    await page.transport.loadEarlier();
    await page.say('last');
    await writer.say('other');
    await eventually(page.lines, (lines) => lines.at(-1) === 'You said: other');
    expect([page.lines()[0], page.lines().length, page.transport.hasEarlier]).toEqual(['m1', 110, false]);
  });

  it('outlives its tasks, even for a turn that nobody watched being stopped, and then expires', async () => {
    const world = await ManualWorld.open();
    const { client } = world;
    const running: RunningAgent = await shop().agent().start(client);
    const handler = chatHandler('support', { client, authorize: asHeader, retentionMs: 10 * 86_400_000 });
    const page = openTab(handler, { follows: false });
    await world.until(page.say('hello'));
    void page.say('refund A1');
    const { task } = await world.approval();
    page.close();
    await world.until(client.cancel(task));
    await world.advance(7 * 86_400_000);
    expect(await client.task(task)).toBeUndefined();
    expect(linesOf((await world.until(stored(handler))).messages)).toEqual([
      'hello',
      'You said: hello',
      'refund A1',
      'One moment. | tool-refund output-error | data-approval withdrawn | data-ending stopped',
    ]);
    await world.advance(4 * 86_400_000);
    expect((await world.until(stored(handler))).messages).toEqual([]);
    await world.until(running.stop());
    await world.close();
  });
});

describe('an answer in progress', () => {
  it('continues in the same stream after a dropped connection', async () => {
    const { tab, model } = await open();
    const page = tab({ follows: false });
    const answered = page.say('hold');
    const release = await model.held();
    await page.shows('hold', 'one two three ');
    page.disconnect();
    release();
    await answered;
    expect([page.lines(), page.chat.error?.message ?? page.chat.status]).toEqual([['hold', LONG], 'ready']);
  });

  it('is not stopped by leaving the page', async () => {
    const { tab, model } = await open();
    const page = tab();
    void page.say('hold');
    const release = await model.held();
    page.close();
    const reloaded = tab();
    await reloaded.shows('hold', 'one two three ');
    await eventually(
      () => reloaded.chat.status,
      (status) => status === 'streaming',
    );
    release();
    await reloaded.shows('hold', LONG);
  });

  it('is stopped by stop(), keeps its text, and is no error', async () => {
    const { tab, lastPrompt } = await open();
    const [page, other] = [tab(), tab()];
    void page.say('hold');
    await page.shows('hold', 'one two three ');
    await page.chat.stop();
    for (const each of [page, other]) await each.shows('hold', 'one two three  | data-ending stopped');
    await page.say('next');
    expect([page.chat.error, other.chat.error]).toEqual([undefined, undefined]);
    expect(JSON.stringify(lastPrompt())).toContain('one two three');
  });

  it('is completed before the next message is answered', async () => {
    const { tab, model, lastPrompt } = await open();
    const page = tab();
    void page.say('hold');
    const release = await model.held();
    await page.shows('hold', 'one two three ');
    const answered = page.say('next');
    await page.shows('hold', 'one two three ', 'next');
    expect(page.chat.status).toBe('submitted');
    release();
    await answered;
    expect(page.lines()).toEqual(['hold', LONG, 'next', 'You said: next']);
    expect(JSON.stringify(lastPrompt())).toContain(LONG);
  });

  it('is started once if the response to its message is lost', async () => {
    const { tab, model } = await open();
    const page = tab();
    page.network.losesResponses = 1;
    await page.say('hello');
    expect([page.lines(), model.requests.length]).toEqual([['hello', 'You said: hello'], 1]);
  });

  it('admits nine more messages', async () => {
    const { tab } = await open();
    const page = tab();
    for (let n = 0; n < 10; n++) void page.say('hold');
    await page.say('too many');
    await eventually(page.lines, (lines) => lines.includes('one two three '));
    expect([page.chat.error, page.lines().at(-1)]).toMatchObject([{ code: 'CONVERSATION_BUSY' }, 'too many']);
  });
});

it('is checked and rehearsed without its conversations', async () => {
  const { tab, client, effects } = await open({}, { strict: true });
  const page = tab();
  await page.say('hello');
  const answered = page.say('refund A1');
  const approval = await page.asked();
  const next = shop({ instructions: 'Be brief.', onEffect: (effect) => effects.push(effect) });
  expect(await checkWorkflows(next.agent(), { from: client })).toMatchObject({ safe: true, checked: 1 });
  await page.transport.refuse(approval);
  await answered;
  await client.result(approval.task);
  const { cases } = await rehearseWorkflows(next.agent(), { from: client, budget: { usd: 1 } });
  expect(cases.map(({ rehearsed }) => rehearsed.group)).toEqual(['refused', 'same']);
  expect(next.model.requests.map(({ text }) => text).sort()).toEqual(['hello', 'refund A1', 'refund A1']);
  expect(effects).toEqual([]);
});

describe('approvals', () => {
  it('are decided by the end user, once', async () => {
    const { tab, client, effects } = await open();
    const page = tab();
    void page.say('refund A1');
    const approval = await page.asked();
    expect(approval).toMatchObject({ toolName: 'refund', input: { order: 'A1' } });
    await Promise.all([page.transport.approve(approval), tab().transport.approve(approval)]);
    await page.shows('refund A1', REFUNDED);
    await expect(page.transport.refuse(approval)).rejects.toMatchObject({ code: 'APPROVAL_CLOSED' });
    expect(effects).toEqual(['refund A1']);
    const steps = await client.workflows.steps(approval.task);
    expect(steps.find(({ name }) => name === approval.key)).toMatchObject({ decision: { by: 'ann' } });
  });

  it('of a sub-agent reach the chat', async () => {
    const { tab, effects } = await open({ hide: ['sub-agents'] });
    const page = tab();
    void page.say('billing A1');
    await page.transport.approve(await page.asked());
    await page.shows('billing A1', /data-approval approved \| billing gave: refund gave: done A1$/);
    expect(effects).toEqual(['refund A1']);
  });

  it('are refused by a new message', async () => {
    const { tab, effects } = await open();
    const page = tab();
    void page.say('refund A1');
    await page.asked();
    await page.say('never mind');
    await page.shows('refund A1', REFUSED, 'never mind', 'You said: never mind');
    expect(effects).toEqual([]);
  });

  it('are refused by that message too if the answer asks again', async () => {
    const { tab, effects } = await open();
    const page = tab();
    void page.say('twice A1');
    await page.asked();
    await page.say('never mind');
    await page.shows('twice A1', /approval refused.*approval refused/, 'never mind', 'You said: never mind');
    expect(effects).toEqual([]);
  });

  it('wait for the staff if the user may not decide', async () => {
    const { tab, client } = await open({ authorize: () => ({ user: 'ann' }) });
    const page = tab();
    void page.say('refund A1');
    const approval = await page.asked();
    await expect(page.transport.approve(approval)).rejects.toMatchObject({ status: 403 });
    void page.say('any news?');
    await eventually(
      () => client.tasks({ states: ['blocked'] }),
      (tasks) => tasks.length === 1,
    );
    await eventually(() => client.approve(approval.task), Boolean);
    await page.shows('refund A1', REFUNDED, 'any news?', 'You said: any news?');
  });

  const ORDERS = ['A1', 'B2', 'C3'];
  it.each(ORDERS)('of parallel calls are each authorized by their own input (the user may decide %s)', async (own) => {
    const mayDecide = ({ input }: { input: unknown }) => (input as { order: string }).order === own;
    const { tab, client, effects } = await open({ authorize: () => ({ user: 'ann', mayDecide }) });
    const page = tab();
    const answered = page.say(`refunds ${ORDERS.join(',')}`);
    const approvals = await eventually(page.approvals, ({ length }) => length === ORDERS.length);
    const reserved = approvals.filter((approval) => !mayDecide(approval));
    for (const approval of reserved) {
      await expect(page.transport.approve(approval)).rejects.toMatchObject({ status: 403 });
      await expect(page.transport.refuse(approval)).rejects.toMatchObject({ status: 403 });
    }
    await page.transport.approve(approvals.find(mayDecide)!);
    for (const { task, key } of reserved) await eventually(() => client.refuse(task, { key, reason: 'no' }), Boolean);
    await answered;
    expect(effects).toEqual([`refund ${own}`]);
  });
});

describe('regenerate and edit', () => {
  it('writes a new answer without repeating a tool', async () => {
    const { tab, effects, model } = await open();
    const page = tab();
    void page.say('refund A1');
    await page.transport.approve(await page.asked());
    await page.shows('refund A1', REFUNDED);
    await page.chat.regenerate();
    expect([page.lines(), effects, model.requests.length]).toEqual([['refund A1', REFUNDED], ['refund A1'], 3]);
  });

  it('drops the turns after an edited message', async () => {
    const { tab, lastPrompt } = await open();
    const [page, other] = [tab(), tab()];
    for (const text of ['a', 'b', 'c']) await page.say(text);
    await page.chat.sendMessage({ text: 'B', messageId: page.chat.messages[2]!.id });
    for (const each of [page, other]) await each.shows('a', 'You said: a', 'B', 'You said: B');
    expect(lastPrompt()).toHaveLength(3);
  });
});

describe("a page's own tools", () => {
  it('continue the answer, and do not run again for a new answer', async () => {
    const { tab } = await open();
    let runs = 0;
    const page = tab({
      sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
      onToolCall({ toolCall: { toolCallId } }) {
        runs += 1;
        void page.chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Paris' });
      },
    });
    const lines = ['locate me', 'One moment. | tool-locate output-available | locate gave: Paris'];
    await page.say('locate me');
    await page.shows(...lines);
    await page.chat.regenerate();
    await tab().shows(...lines);
    expect([page.lines(), runs]).toEqual([lines, 1]);
  });

  it('run when the user returns', async () => {
    const { tab } = await open();
    await tab({ follows: false }).say('locate me');
    const page = tab({
      sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
      onToolCall: ({ toolCall: { toolCallId } }) =>
        void page.chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Paris' }),
    });
    await page.shows('locate me', 'One moment. | tool-locate output-available | locate gave: Paris');
  });

  it.each([
    ['output-available', true],
    ['output-error', false],
  ])('end with %s if the user writes first', async (state, hasResult) => {
    const { tab, lastPrompt } = await open();
    const page = tab();
    await page.say('locate me');
    const { toolCallId } = Object(page.chat.messages[1]!.parts.at(-1));
    if (hasResult) await page.chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Paris' });
    await page.say('hello');
    await tab().shows('locate me', `One moment. | tool-locate ${state}`, 'hello', 'You said: hello');
    expect(JSON.stringify(lastPrompt())).toContain(hasResult ? 'Paris' : 'may have taken effect');
  });
});

describe('failures', () => {
  it('keep their cause from the user, and for the operator', async () => {
    const { tab, client, handler } = await open();
    const page = tab();
    await page.say('fail');
    expect(page.chat.status).toBe('error');
    await page.shows('fail', 'data-ending failed');
    expect(JSON.stringify([await stored(handler), page.chat.error?.message])).not.toContain('invalid');
    const [dead] = await client.tasks({ states: ['dead'] });
    expect(dead!.error!.message).toContain('is invalid');
    await page.say('hello');
    expect([page.lines().at(-1), page.chat.status]).toEqual(['You said: hello', 'ready']);
  });

  it('do not recur because of the file that caused them', async () => {
    const { tab, lastPrompt } = await open();
    const page = tab();
    const file = {
      type: 'file',
      mediaType: 'image/png',
      filename: 'a.png',
      url: 'data:image/png;base64,AA==',
    } as const;
    await page.chat.sendMessage({ text: 'look', files: [file] });
    expect(page.chat.error?.message).toContain('without this message');
    for (const text of ['hello', 'again']) await page.say(text);
    expect(lastPrompt()[0]!.content).toMatchObject([{ text: 'hello' }]);
    expect(page.lines().at(-1)).toBe('You said: again');
  });

  it('do not recur because of a large tool result', async () => {
    const { tab, effects } = await open();
    const page = tab();
    await page.say('find all');
    await page.chat.regenerate();
    await page.say('hello');
    await page.shows('find all', /output-available \| find failed: The tool has run, but/, 'hello', 'You said: hello');
    expect(effects).toEqual(['find all']);
  });

  describe("of a tenant's budget", () => {
    async function refused() {
      const opened = await open({ authorize: () => ({ user: 'ann', tenant: 'acme', mayDecide: () => true }) });
      const { client } = opened;
      await client.tenants.create({ name: 'acme', budget: { tokens: 1 }, per: 'month' });
      const page = opened.tab();
      await page.say('find A1');
      expect(page.chat.error?.message).toMatch(/budget|limit/i);
      const [{ id }] = (await client.tasks({ states: ['dead'] })) as never as [{ id: string }];
      await client.tenants.set('acme', { budget: { tokens: 1e6 } });
      const replay = async () => {
        await client.instance.taskCommands.redrive({ id });
        return client.outcome(id);
      };
      return { ...opened, page, replay };
    }
    const FOUND = 'One moment. | tool-find output-available | find gave: done A1';

    it('are answered by the replay of the dead letter', async () => {
      const { page, replay } = await refused();
      await replay();
      await page.shows('find A1', FOUND);
    });

    it('are not replayed once the user has tried again', async () => {
      const { page, replay, effects } = await refused();
      await page.chat.regenerate();
      expect((await replay()).error).toMatchObject({ code: 'TURN_CLOSED' });
      expect([page.lines(), effects]).toEqual([['find A1', FOUND], ['find A1']]);
    });
  });
});

describe('what the page receives', () => {
  it("has the result of a provider's search that waited for the page's tool", async () => {
    const { client } = await open();
    const call = (toolName: string, more = {}) => ({
      type: 'tool-input-available',
      toolCallId: toolName,
      toolName,
      input: {},
      ...more,
    });
    const searching = chat('searching', async function* ({ messages }) {
      yield { type: 'start-step' };
      if (messages.length === 1) yield* [call('search', { providerExecuted: true }), call('locate')];
      else yield { type: 'tool-output-available', toolCallId: 'search', output: 'found', providerExecuted: true };
      yield { type: 'finish-step' };
    });
    const running = await agent('searcher', searching).start(client);
    closers.push(() => running.stop());
    const handler = chatHandler(searching, { client, authorize: asHeader });
    const page = openTab(handler, { follows: false });
    await page.say('Where?');
    await page.chat.addToolOutput({ tool: 'locate', toolCallId: 'locate', output: 'Paris' });
    await page.chat.sendMessage();
    for (const { messages } of [page.chat, await stored(handler)])
      expect(messages[1]!.parts.filter(({ type }) => type !== 'step-start')).toMatchObject([
        { output: 'found' },
        { output: 'Paris' },
      ]);
  });

  it('has no hidden part, although the model does', async () => {
    const { tab, handler, lastPrompt } = await open({ hide: ['reasoning', 'tool-results'] });
    const page = tab({ follows: false });
    await page.say('find A1');
    await page.say('hello');
    for (const { messages } of [page.chat, await stored(handler)])
      expect(JSON.stringify(messages)).not.toMatch(/secret|"output":"done/);
    expect(JSON.stringify(lastPrompt())).toMatch(/secret.*"value":"done A1"/);
  });

  it("is the application's stream, with its metadata", async () => {
    const { client } = await open();
    const model = scriptedModel(['Your card is 4000123412341234.']);
    const mask = () =>
      new TransformStream({
        transform: (part, out) =>
          out.enqueue(part.text ? { ...part, text: part.text.replace(/\d{16}/, '****') } : part),
      });
    const cards = chat('cards', async ({ messages, ai, user, data }) =>
      streamText({
        model: ai.model(model),
        messages: await convertToModelMessages(messages),
        experimental_transform: mask,
      }).toUIMessageStream({ messageMetadata: ({ part }) => (part.type === 'finish' ? { user, data } : undefined) }),
    );
    const running = await agent('cards', cards).start(client);
    closers.push(() => running.stop());
    const handler = chatHandler(cards, { client, authorize: (_, { body }) => ({ user: 'ann', data: body }) });
    const page = openTab(handler, { follows: false });
    await page.chat.sendMessage({ text: 'Which card?' }, { body: { locale: 'de' } });
    for (const { messages } of [page.chat, await stored(handler)])
      expect([linesOf(messages)[1], messages[1]!.metadata]).toEqual([
        'Your card is ****.',
        { user: 'ann', data: { locale: 'de' } },
      ]);
  });
});

describe('the route', () => {
  it("keeps one user out of another's conversation with the same id", async () => {
    const { tab, handler, effects } = await open();
    const page = tab();
    void page.say('refund A1');
    const approval = await page.asked();
    const { transport } = tab({ user: 'bob' });
    await expect(transport.approve(approval)).rejects.toMatchObject({ code: 'APPROVAL_CLOSED' });
    await transport.stop();
    const read = new Request(`http://shop.test/api/chat?id=c1&turn=${approval.task}`, { headers: { 'x-user': 'bob' } });
    expect([(await handler(read)).status, (await stored(handler, 'c1', 'bob')).messages]).toEqual([204, []]);
    expect([(await stored(handler)).isOpen, effects]).toEqual([true, []]);
  });

  it('shows a refusal as the error of the chat, and keeps the unsent message', async () => {
    const { tab } = await open({
      authorize: (_, { id, action }) => id === 'c1' && action === 'read' && { user: 'ann' },
    });
    const [reader, stranger] = [tab(), tab({ id: 'c2' })];
    await eventually(() => stranger.chat.error, Boolean);
    await reader.say('hello');
    expect([reader.chat.error, stranger.chat.error]).toMatchObject([{ status: 403 }, { code: 'FORBIDDEN' }]);
    expect(reader.lines()).toEqual(['hello']);
  });

  it('marks the turn as untrusted', async () => {
    const { tab, client } = await open();
    await tab().say('hello');
    expect(await client.tasks()).toMatchObject([{ untrusted: { source: 'chat:support' } }]);
  });

  const sending = (message: object) => ({
    id: 'c1',
    action: 'send',
    kind: 'new',
    request: 'r',
    message: { id: 'm', role: 'user', parts: [{ type: 'text', text: 'Hi' }], ...message },
  });
  it.each([
    ['a form', sending({}), { 'content-type': 'text/plain' }, 415],
    ['broken JSON', '{', {}, 400],
    ['a system message', sending({ role: 'system' }), {}, 422],
    ['an empty message', sending({ parts: [{ type: 'text', text: ' ' }] }), {}, 422],
    ['an invented tool result', sending({ parts: [{ type: 'tool-refund', state: 'output-available' }] }), {}, 422],
    ['a local file', sending({ parts: [{ type: 'file', mediaType: 'text/plain', url: 'file:///a' }] }), {}, 422],
    ['a large message', sending({ parts: [{ type: 'text', text: 'a'.repeat(5000) }] }), {}, 413],
  ])('refuses %s', async (_, body, headers, status) => {
    const { post, client } = await open({ maxBytes: 4096 });
    expect([(await post(body, headers)).status, await client.tasks()]).toEqual([status, []]);
  });
});
