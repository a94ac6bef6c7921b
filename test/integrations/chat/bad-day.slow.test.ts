// Invariant: a chat neither loses what the user has written, nor hides why there is no answer.
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { convertToModelMessages, lastAssistantMessageIsCompleteWithToolCalls, streamText } from 'ai';
import { connect } from 'muster';
import { chat, chatHandler } from 'muster/chat';
import { eventually } from '../../support/eventually.js';
import { withChat } from './manual.js';
import { shop } from './shop.js';
import { type Handler, linesOf, openTab, stored, type Tab } from './tab.js';

describe('while the route fails', () => {
  const closers: (() => unknown)[] = [];
  beforeEach(() => {
    const items = new Map<string, string>();
    const sessionStorage = {
      getItem: (name: string) => items.get(name) ?? null,
      setItem: (name: string, text: string) => items.set(name, text),
      removeItem: (name: string) => items.delete(name),
    };
    Object.assign(globalThis, { document: {}, sessionStorage });
    closers.push(() => ['document', 'sessionStorage'].map((name) => Reflect.deleteProperty(globalThis, name)));
  });
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });

  async function open() {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const running = await shop().agent().start(client);
    closers.push(
      () => client.close(),
      () => running.stop(),
    );
    const login = { user: 'ann' };
    const handler = chatHandler('support', { client, authorize: () => login });
    function tab(post: Handler = handler): Tab {
      const route: Handler = (request) => (request.method === 'POST' ? post : handler)(request);
      const page = openTab(route, { sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls });
      closers.push(page.close);
      return page;
    }
    return { handler, tab, login };
  }
  const refusing: Handler = async () => new Response('', { status: 429 });
  const deliveries = ({ chat, transport }: Tab) => chat.messages.map(({ id }) => transport.deliveryOf(id));

  it('an unsent message stays marked through later messages and a reload, and can be sent again', async () => {
    const { handler, tab } = await open();
    let post = refusing;
    const page = tab((request) => post(request));
    await page.say('first');
    post = handler;
    await page.say('second');
    await page.shows('first', 'second', 'You said: second');
    expect(deliveries(page)).toEqual(['unsent', undefined, undefined]);

    page.close();
    const reloaded = tab();
    await reloaded.shows('first', 'second', 'You said: second');
    await reloaded.transport.resend(reloaded.chat.messages[0]!.id);
    await reloaded.shows('second', 'You said: second', 'first', 'You said: first');
    expect(deliveries(reloaded).filter(Boolean)).toEqual([]);
  });

  it('an unsent message is shown only to its author', async () => {
    const { tab, login } = await open();
    const loaded = async (page: Tab) => eventually(() => page.transport.isLoaded, Boolean).then(() => page);
    const first = await loaded(tab(refusing));
    await first.say('my address');
    first.close();

    login.user = 'bob';
    const bob = await loaded(tab(refusing));
    expect(bob.lines()).toEqual([]);
    await bob.say('my card');
    await bob.shows('my card');

    // The page stays open while the login changes.
    login.user = 'ann';
    await bob.say('hello');
    await bob.shows('my address');
  });

  it("an unsent message is not sent under the next user's login", async () => {
    const { handler, tab, login } = await open();
    let post = refusing;
    const page = tab((request) => post(request));
    await eventually(() => page.transport.isLoaded, Boolean);
    await page.say('my address');
    [post, login.user] = [handler, 'bob'];
    await page.transport.resend(page.chat.messages[0]!.id);
    await page.shows();
    expect((await stored(handler)).messages).toEqual([]);
    login.user = 'ann';
    await tab().shows('my address');
  });

  it('a message is marked while it is being sent, and can be discarded once it has failed', async () => {
    const { tab } = await open();
    let fail = (_: Response): void => undefined;
    const failed = new Promise<Response>((resolve) => (fail = resolve));
    const page = tab(() => failed);
    const said = page.say('hello');
    await eventually(() => deliveries(page)[0] === 'sending', Boolean);
    fail(new Response('', { status: 429 }));
    await said;
    page.transport.discard(page.chat.messages[0]!.id);
    expect(page.lines()).toEqual([]);
  });

  it('the text of an edit stays as an unsent message', async () => {
    const { handler, tab } = await open();
    let post = handler;
    const page = tab((request) => post(request));
    await page.say('first');
    post = refusing;
    await page.chat.sendMessage({ text: 'better', messageId: page.chat.messages[0]!.id });
    await page.shows('first', 'You said: first', 'better');
    expect(deliveries(page).at(-1)).toBe('unsent');
  });

  it("a tool's output that was on its way is sent after a reload", async () => {
    const { handler, tab } = await open();
    let post = handler;
    const page = tab((request) => post(request));
    await page.say('locate 7');
    await new Promise<void>((resolve) => {
      post = (request) =>
        new Promise((respond) => {
          closers.push(() => respond(refusing(request)));
          resolve();
        });
      const { toolCallId } = Object(page.chat.messages.at(-1)!.parts.at(-1));
      void page.chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Leeds' });
    });
    page.close();
    await tab().shows('locate 7', /locate gave: Leeds$/);
  });
});

describe('a provider', () => {
  const sse = (delta: object, finish_reason: string): Response => {
    const chunk = { choices: [{ index: 0, delta, finish_reason }], usage: { prompt_tokens: 1, completion_tokens: 1 } };
    return new Response(`data: ${JSON.stringify(chunk)}\n\ndata: [DONE]\n\n`);
  };
  const hello = () => sse({ content: 'Hello' }, 'stop');

  function deskOn(...responses: (() => Response | Promise<Response>)[]) {
    const provider = createOpenAICompatible({
      name: 'local',
      baseURL: 'http://127.0.0.1',
      fetch: async () => responses.shift()!(),
    });
    return chat('desk', async ({ ai, messages }) =>
      streamText({
        model: ai.model(provider('small')),
        messages: await convertToModelMessages(messages),
        onError: () => undefined,
      }),
    );
  }
  const dataOf = ({ chat }: Tab, name: string) =>
    Object(chat.messages.at(-1)!.parts.find(({ type }) => type === `data-${name}`)).data;

  it.each([
    ['a refusal', () => sse({ refusal: 'I cannot help with that.' }, 'stop')],
    ['a content filter', () => sse({ content: 'Well' }, 'content_filter')],
  ])('that responds with %s is said to have refused', async (_, respond) => {
    await withChat([deskOn(respond)], async ({ world, handler, page }) => {
      await world.until(page.say('hi'));
      expect(dataOf(page, 'ending')).toMatchObject({
        code: 'MESSAGES_REFUSED',
        message: expect.stringContaining('refused'),
      });
      expect(linesOf((await world.until(stored(handler))).messages).at(-1)).toMatch(/data-ending failed$/);
    });
  });

  it.each([
    ['limits the rate', () => new Response('{}', { status: 429, headers: { 'retry-after': '20' } }), 10],
    ['sends nothing', () => new Promise<Response>(() => undefined), 55],
    ['sends only headers', () => new Response(new ReadableStream()), 55],
  ])('that %s is shown as a delay, and asked again', async (_, respond, noticedInS) => {
    await withChat([deskOn(respond, hello)], async ({ world, page }) => {
      const answered = page.say('hi');
      const pass = async (seconds: number): Promise<void> => {
        for (let i = 0; i < seconds; i++) await world.advance(1000);
      };
      await pass(noticedInS);
      expect(dataOf(page, 'delay')).toMatchObject({ isDelayed: true });
      await pass(20);
      expect(page.lines().at(-1)).toContain('Hello');
      await answered;
      expect(dataOf(page, 'delay')).toMatchObject({ isDelayed: false });
    });
  });
});

it('fails in the route, and stores no turn, if the tenant was never created', async () => {
  await withChat([], async ({ world }) => {
    const { client } = world;
    await world.until(client.tenants.create({ name: 'acme', budget: { usd: 5 } }));
    const handler = chatHandler('desk', { client, authorize: () => ({ user: 'ann', tenant: 'acme-inc' }) });
    const thrown = Promise.withResolvers<unknown>();
    const route: Handler = (request) =>
      handler(request).catch((error) => {
        thrown.resolve(error);
        return new Response(null, { status: 500 });
      });
    const page = openTab(route, { follows: false });
    void page.chat.sendMessage({ text: 'Hi' });
    expect(await thrown.promise.finally(page.close)).toMatchObject({
      message: expect.stringContaining('muster tenant create acme-inc'),
    });
    expect(await world.until(client.tasks({}))).toEqual([]);
  });
});
