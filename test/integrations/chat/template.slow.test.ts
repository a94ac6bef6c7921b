// The agent of the chat template with its own provider package, against a scripted server.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { createAnthropic } from '@ai-sdk/anthropic';
import { type agent, connect } from 'muster';
import { type ChatAccess, chatHandler } from 'muster/chat';
import { eventually } from '../../support/eventually.js';
import { type ModelServer, modelServer, type Reply } from '../../support/model-server.js';
import { aFolder } from '../../support/muster-program.js';
import { linesOf, openTab, stored, type Tab } from './tab.js';

// The templates are compiled with settings of their own.
const { createHelpdesk } = require('../../../templates/chat/agent/support.ts') as {
  createHelpdesk(model: unknown): ReturnType<typeof agent>;
};

let server: ModelServer;
const closers: (() => unknown)[] = [];
beforeAll(async () => {
  server = await modelServer();
});
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});
afterAll(() => server.stop());

async function open(access: Omit<ChatAccess, 'user'> = {}) {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  closers.push(() => client.close());
  const model = createAnthropic({ baseURL: server.url, apiKey: 'test' })('claude-haiku-4-5');
  const handler = chatHandler('support', { client, authorize: () => ({ user: 'ann', ...access }) });
  const page = openTab(handler);
  closers.push(page.close);
  async function start() {
    const running = await createHelpdesk(model).start(client);
    closers.push(() => running.stop());
    return running;
  }
  return { client, handler, page, start };
}

const LOOK_UP = { name: 'lookUpOrder', input: { order: '1001' } };
const lastRequest = (): string => JSON.stringify(server.calls.at(-1)!.body.messages);

it.each<[string, Reply, string]>([
  ['before any text', { ending: 'refusal' }, 'data-ending failed'],
  ['within the text', { text: 'Well, the', ending: 'refusal' }, 'Well, the | data-ending failed'],
  ['after a call', { toolCalls: [LOOK_UP], ending: 'refusal' }, 'tool-lookUpOrder output-error | data-ending failed'],
  [
    'within a call',
    { toolCalls: [{ ...LOOK_UP, input: '{"ord' }], ending: 'refusal' },
    expect.stringMatching(/output-error \| data-ending failed$/),
  ],
  ['with an empty answer', {}, 'data-ending failed'],
  ['with an error', { status: 400 }, 'data-ending failed'],
])('a message that the model refuses %s is not sent again', async (_, refusal, shown) => {
  server.reset(({ body }) => (JSON.stringify(body.messages).includes('BADWORD') ? refusal : 'Fine'));
  jest.spyOn(console, 'error').mockImplementation(() => undefined);
  const { handler, page, start } = await open();
  await start();
  for (const text of ['first', 'tell me BADWORD']) await page.say(text);
  expect(
    linesOf((await stored(handler)).messages)
      .at(-1)!
      .replace(/^custom \| /, ''),
  ).toEqual(shown);
  for (const text of ['second', 'third']) {
    await page.say(text);
    expect(page.chat.error).toBeUndefined();
    expect(lastRequest()).toContain('first');
  }
});

it('a turn that is refused after a tool call keeps that call, but not the refused text', async () => {
  server.reset('Fine');
  server.next({ toolCalls: [LOOK_UP] }, { text: 'Well, the', ending: 'refusal' });
  const { page, start } = await open();
  await start();
  for (const text of ['order 1001', 'sorry']) await page.say(text);
  expect(lastRequest()).toMatch(/order 1001.*lookUpOrder.*sorry/);
  expect(lastRequest()).not.toContain('Well, the');
});

it.each<[string, ChatAccess['mayDecide'], boolean]>([
  ['by default', undefined, false],
  ['with the right to decide', ({ toolName }) => toolName === 'refund', true],
  ['if the check fails', () => Promise.reject(new Error('no database')), false],
])('a waiting approval says whether the user may decide, %s', async (_, mayDecide, expected) => {
  server.reset({ toolCalls: [{ name: 'refund', input: { order: '1002', usd: 85 } }] });
  const { handler, page, start } = await open({ mayDecide });
  await start();
  void page.say('refund 1002');
  const streamed = await page.asked();
  const loaded = (await stored(handler)).messages.at(-1)!.parts.find(({ type }) => type === 'data-approval');
  expect([streamed.mayDecide, Object(loaded).data.mayDecide]).toEqual([expected, expected]);
  await page.transport.stop();
});

it('says that no agent is running, until one is', async () => {
  server.reset('Fine');
  const delayOn = ({ chat }: Tab) => Object(chat.messages.at(-1)?.parts.find(({ type }) => type === 'data-delay')).data;
  const { page, start } = await open();
  await (await start()).stop();
  const answered = page.say('hello');
  expect(await eventually(() => delayOn(page), Boolean)).toMatchObject({
    isDelayed: true,
    message: expect.stringContaining('No agent is running'),
  });
  await start();
  await answered;
  expect([delayOn(page)?.isDelayed ?? false, page.lines().at(-1)]).toEqual([false, expect.stringContaining('Fine')]);
});

it('the shop refunds an order once, also after a restart', () => {
  const shop = JSON.stringify(join(__dirname, '../../../templates/chat/lib/shop.ts'));
  const cwd = aFolder();
  const refund = (key: string) =>
    execFileSync(
      process.execPath,
      ['-e', `require(${shop}).payBack('ann', '1002', 85, '${key}').catch((error) => console.log(error.message))`],
      { cwd, encoding: 'utf8' },
    );
  expect(['a', 'a', 'b'].map(refund)).toEqual([
    expect.stringContaining('Refunded $85'),
    expect.stringContaining('with the key a'),
    'Order 1002 has already been refunded.\n',
  ]);
});
