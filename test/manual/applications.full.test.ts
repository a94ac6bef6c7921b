// The examples that need real time, the HTTP API or a library of the reader's. They run with the real libraries.
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { lastAssistantMessageIsCompleteWithToolCalls, tool } from 'ai';
import { EventSource } from 'eventsource';
import { agent, Client, capability, connect, NonRetryableError } from 'muster';
import { chat, chatHandler } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { linesOf, openTab } from '../integrations/chat/tab.js';
import { aScript, filesOf } from '../integrations/coding/support.js';
import { aRepository } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { modelServer } from '../support/model-server.js';
import { aFolder } from '../support/muster-program.js';
import { example, ROOT } from './blocks.js';
import { aConsole, evaluate, type Untyped } from './evaluate.js';
import { shell } from './shell.js';

const { requireLibrary } = require('./libraries/install.cjs');
const { installHosts, requireHost } = require('../support/tracing-hosts/install.cjs');
const load = (name: string) => (/^@(nestjs|openai|ai-sdk\/react)/.test(name) ? requireLibrary(name) : require(name));

const cleanups: (() => unknown)[] = [];
let client: Client;
let installations = 0;

beforeEach(async () => {
  // An example's own connect() reaches the same installation in memory.
  Object.assign(process.env, {
    AMQP_URL: '',
    REDIS_URL: '',
    MUSTER_PREFIX: `manual-${++installations}`,
    MUSTER_LOG_LEVEL: 'silent',
    MUSTER_ISOLATION: 'none',
    WORKSPACE_DIR: aFolder(),
  });
  client = await connect();
  cleanups.push(() => client.close());
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(definition: Untyped, on = client): Promise<void> {
  const running = await definition.start(on);
  cleanups.push(() => running.stop());
}

async function serve(): Promise<string> {
  const { api, stop } = await serving(client);
  cleanups.push(stop);
  return api.url;
}

const curl = async (script: string, replace: Record<string, string>, environment = {}) =>
  (await shell(script, { environment, replace })).out;

it('an agent that handles no signals is stopped by its program', async () => {
  const listeners: number[] = [];
  const before = process.listenerCount('SIGTERM');
  const report = capability('report').handle(() => null);
  const code = example('guides/cancellation', "agent('mailer'").replace('await mailer', 'await look();\nawait mailer');
  const look = async () => listeners.push(process.listenerCount('SIGTERM'), (await client.agents()).length);
  await evaluate(code, { given: { agent, report, look } });
  expect(listeners).toEqual([before, 1]);
  expect(await client.agents()).toEqual([]);
});

it('NestJS provides the client, and closes it', async () => {
  const MusterModule = await evaluate(example('guides/application', '// muster.module.ts'), {
    load,
    returns: 'MusterModule',
  });
  const app = await requireLibrary('@nestjs/core').NestFactory.createApplicationContext(MusterModule, {
    logger: false,
  });
  const injected: Client = app.get(Client);
  await injected.cancel(await injected.submit('order'));
  await app.close();
  await expect(injected.submit('order')).rejects.toMatchObject({ code: 'CLOSED' });
});

it('Sentry gets the failure of a handler', async () => {
  installHosts();
  const Sentry = requireHost('@sentry/node');
  const reported: Untyped[] = [];
  // Sentry.init() would instrument this process for the tests of other files.
  const sentryClient = new Sentry.NodeClient({
    dsn: 'http://key@localhost/1',
    integrations: [],
    stackParser: Sentry.defaultStackParser,
    transport: () => ({ send: async () => ({}), flush: async () => true }),
    beforeSend(event: object) {
      reported.push(event);
      return null;
    },
  });
  Sentry.getCurrentScope().setClient(sentryClient);
  cleanups.push(() => Sentry.getCurrentScope().setClient(undefined));
  const middleware = await evaluate(example('guides/application', '// sentry.ts'), {
    load: () => Sentry,
    returns: 'sentry',
  });
  const watched = await connect({ hooks: { middleware } });
  cleanups.push(() => watched.close());
  await start(
    agent(
      'ann',
      capability('order').handle(() => Promise.reject(new NonRetryableError('out of stock'))),
    ),
    watched,
  );
  await client.outcome(await client.submit('order'));
  await sentryClient.flush();
  expect(reported).toMatchObject([
    { tags: { name: 'order', attempt: 1 }, exception: { values: [{ value: 'out of stock' }] } },
  ]);
});

it('a worker is bundled with its lease thread', async () => {
  const cwd = aFolder();
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(ROOT, join(cwd, 'node_modules/muster'));
  writeFileSync(join(cwd, 'worker.js'), "console.log(typeof require('muster').agent);");
  const environment = { PATH: [join(ROOT, 'node_modules/.bin'), process.env.PATH].join(delimiter) };
  const { out } = await shell(`cd '${cwd}'\n${example('guides/application', 'npx esbuild')}node out/worker.js`, {
    environment,
  });
  expect([out, existsSync(join(cwd, 'out/lease-thread.js'))]).toEqual(['function\n', true]);
});

it('an agent of the OpenAI Agents SDK prints the documented output', async () => {
  const { console, lines } = aConsole();
  await evaluate(example('integrations/ai-sdk', 'setTracingDisabled'), { load, given: { console } });
  expect(`${lines.join('\n')}\n`).toBe(example('integrations/ai-sdk', 'model calls, 3'));
});

it('a local model falls back to the next server, and costs only tokens', async () => {
  const [small, large] = [await modelServer({ status: 413 }), await modelServer('We are sorry.')];
  cleanups.push(small.stop, large.stop);
  const { console, lines } = aConsole();
  const process = { argv: ['node', 'local-model.mjs', 'It broke.', small.url, large.url], env: {} };
  await evaluate(example('guides/models', 'createOpenAICompatible'), { given: { console, process } });
  expect(lines).toEqual([['We are sorry.'], [expect.objectContaining({ tokens: 15 })]]);
  expect([small.calls.length, large.calls.length]).toEqual([1, 1]);
});

it('a coding agent returns a commit', async () => {
  // A scripted program on the PATH takes the place of OpenCode, which needs a model.
  const { command, folder } = await aScript([{ write: ['search.js', 'search();'] }]);
  writeFileSync(join(folder, 'opencode'), `#!/bin/sh\nexec '${command.join("' '")}'\n`, { mode: 0o755 });
  Object.assign(process.env, { PATH: [folder, process.env.PATH].join(delimiter), ANTHROPIC_API_KEY: 'not-a-real-key' });
  await start(await evaluate(example('guides/coding-agents', 'codingAgent(')));
  const repo = await aRepository({ 'index.js': '' });
  const change = await client.result(await client.submit('implement', { repo, request: 'Add a search field' }));
  expect(await filesOf(change as Untyped)).toMatchObject({ 'search.js': 'search();' });
});

it('a browser shows a stream without the chunks of a failed attempt', async () => {
  const narrate = capability('narrate', { retry: { base_ms: 1 } }).handle(async (_, context) => {
    await context.emit(context.attempt === 1 ? 'Wrong ' : 'Once ');
    if (context.attempt === 1) {
      await eventually(
        () => output.textContent,
        (text) => text === 'Wrong ',
      );
      throw new Error('down');
    }
    await context.emit('upon a time');
  });
  const output = { textContent: '' };
  await start(agent('ann', narrate));
  const { id } = await client.submit('narrate');
  const token = await client.streamToken(id);
  const given = { EventSource, api: await serve(), id, token, output };
  const source = await evaluate(example('guides/streaming', 'new EventSource'), { given, returns: 'source' });
  cleanups.push(() => source.close());
  await eventually(
    () => source.readyState,
    (state) => state === EventSource.CLOSED,
  );
  expect(output.textContent).toBe('Once upon a time');
});

it('an A2A caller is asked for the number of nights', async () => {
  await start(await evaluate(example('integrations/a2a', "capability('plan-trip'")));
  const [, call] = example('integrations/a2a', 'SendMessage').split('&\n');
  const response = await curl(call!, { 'http://127.0.0.1:8009': await serve() });
  expect(JSON.parse(response).result.task.status).toMatchObject({
    state: 'TASK_STATE_INPUT_REQUIRED',
    message: { parts: expect.arrayContaining([expect.objectContaining({ text: 'How many nights in Oslo?' })]) },
  });
  for (const { id } of await client.tasks()) await client.cancel(id);
});

describe('the chat', () => {
  const refunds: unknown[] = [];
  const aTool = (execute: (input: object) => unknown) => tool({ inputSchema: z.object({}), execute });
  const tools = { lookUp: aTool(() => '$25'), refund: aTool((input) => refunds.push(input)) };

  const routeOfTest = (name: string, options: Untyped) => chatHandler(name, { ...options, client });

  /** Renders a component whose body is `code`, in a page whose requests go to `handler`. Returns its `chat`. */
  function render(code: string, handler: (request: Request) => Promise<Response>, given: object = {}) {
    const react = requireLibrary('react');
    // Without this, the renderer warns that React prefers renderers with a DOM.
    Object.assign(globalThis, { IS_REACT_NATIVE_TEST_ENVIRONMENT: true });
    cleanups.push(() => Reflect.deleteProperty(globalThis, 'IS_REACT_NATIVE_TEST_ENVIRONMENT'));
    const fetch = (url: unknown, options: unknown) =>
      handler(new Request(new URL(String(url), 'http://shop.test'), options!));
    const spy = jest.spyOn(globalThis, 'fetch').mockImplementation(fetch);
    const imports = code.match(/^import .*\n/gm)?.join('') ?? '';
    const page: Untyped = {};
    const component = `${imports}return function Page() {\n${code.replace(imports, '')}\nObject.assign(page, { chat, transport });\nreturn null;\n};`;
    return evaluate(component, { load, given: { ...react, id: 'c1', page, ...given } }).then(async (Page) => {
      const rendered = requireLibrary('react-test-renderer').create(react.createElement(Page));
      cleanups.push(
        () => spy.mockRestore(),
        () => rendered.unmount(),
      );
      return eventually(
        () => page,
        ({ chat }) => chat !== undefined,
      );
    });
  }

  it('answers through its route, and refunds after an approval of the staff', async () => {
    const model = scriptedModel([{ toolCalls: [{ name: 'refund', input: {} }] }, 'Refunded.']);
    await start(await evaluate(example('guides/chat', "chat('support'"), { given: { model, ...tools } }));
    let session: object | undefined;
    const given = { sessionOf: async () => session };
    // The route's own connection lasts as long as its process.
    const load = () => ({ chatHandler: routeOfTest });
    const handler = await evaluate(example('guides/chat', 'sessionOf'), { given, load, returns: 'handler' });
    expect((await handler(new Request('http://shop.test/api/chat?id=c1'))).ok).toBe(false);

    session = { email: 'ann@acme.test', company: 'acme' };
    const page = await render(example('guides/chat', 'transport.follow'), handler);
    void page.chat.sendMessage({ text: 'It broke.' });
    const [approval] = await eventually(
      () => client.approvals(),
      ({ length }) => length > 0,
    );
    expect(refunds).toEqual([]);
    await client.approve(approval!.task);
    await eventually(
      () => linesOf(page.chat.messages),
      (lines) => lines[1]?.endsWith('Refunded.') === true,
    );
    expect(await client.task(approval!.task)).toMatchObject({ tenant: 'acme' });
    expect(refunds).toHaveLength(1);
  });

  const answering = (script: Untyped, offered: Untyped, approve: string[] = []) => {
    const { convertToModelMessages, stepCountIs, streamText } = require('ai');
    const model = scriptedModel(script);
    const support = chat('support', async ({ messages, ai }) =>
      streamText({
        model: ai.model(model),
        tools: ai.tools(offered, { approve }),
        messages: await convertToModelMessages(messages),
        stopWhen: stepCountIs(3),
      }),
    );
    return start(agent('helpdesk', support)).then(() => model);
  };

  it('lets a user decide only the change of an address', async () => {
    const calls = ['changeAddress', 'refund'].map((name) => ({ toolCalls: [{ name, input: {} }] }));
    await answering([...calls, 'Done.'], { changeAddress: aTool(() => 'moved'), ...tools }, [
      'changeAddress',
      'refund',
    ]);
    const given = { chatHandler: routeOfTest };
    const tab = openTab(await evaluate(example('guides/chat', 'mayDecide'), { given, returns: 'handler' }));
    cleanups.push(tab.close);
    void tab.say('I have moved.');
    await tab.transport.approve(await tab.asked());
    const [refund] = await eventually(tab.approvals, ([open]) => open?.toolName === 'refund');
    await expect(tab.transport.approve(refund!)).rejects.toThrow('reserved for another approver');
    // The page shows an approval a moment before its task waits for it.
    await eventually(() => client.refuse(refund!.task, { key: refund!.key, reason: 'Not due' }), Boolean);
    await client.outcome(refund!.task);
  });

  it('charges once for a message, and counts every answer', async () => {
    const [chargeCredit, countAnswer] = [jest.fn(), jest.fn()];
    const model = scriptedModel(['First.', 'Second.']);
    const code = example('guides/chat', 'chargeCredit');
    const support = chat('support', async ({ flow, user, ai }) => {
      await evaluate(code, { given: { flow, user, chargeCredit, countAnswer } });
      return require('ai').streamText({ model: ai.model(model), prompt: 'Hello' });
    });
    await start(agent('helpdesk', support));
    const tab = openTab(chatHandler('support', { client, authorize: () => ({ user: 'ann' }) }));
    cleanups.push(tab.close);
    await tab.say('Hello');
    await tab.chat.regenerate();
    await tab.shows('Hello', 'Second.');
    expect([chargeCredit.mock.calls.length, countAnswer.mock.calls.length]).toEqual([1, 2]);
  });

  it('gets the result of a tool from the browser', async () => {
    const language = tool({ inputSchema: z.object({}) });
    const model = await answering([{ toolCalls: [{ name: 'language', input: {} }] }, 'Hallo.'], { language });
    const hooks = example('guides/chat', 'transport.follow').replace(
      /^const chat = .*\n/m,
      example('guides/chat', 'onToolCall'),
    );
    const handler = chatHandler('support', { client, authorize: () => ({ user: 'ann' }) });
    const page = await render(hooks, handler, {
      lastAssistantMessageIsCompleteWithToolCalls,
      navigator: { language: 'de-AT' },
    });
    void page.chat.sendMessage({ text: 'Hello' });
    await eventually(
      () => linesOf(page.chat.messages),
      (lines) => lines[1]?.endsWith('Hallo.') === true,
    );
    expect(JSON.stringify(model.requests[1])).toContain('de-AT');
  });
});
