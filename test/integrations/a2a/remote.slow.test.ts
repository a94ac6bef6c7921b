// remote() against the official A2A server.

import { storeReader } from '../../../src/app/stores.js';
import { applyEntries, type Client, type StreamEntry } from '../../../src/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { eventually } from '../../support/eventually.js';
import { pendingKey } from '../../support/pending-key.js';
import { useFleet } from './fleet.js';
import type { Partner, Turn } from './partner.js';

const fleet = useFleet();
let client: Client;
let partner: Partner;
beforeEach(async () => {
  client = fleet.client;
  partner = await fleet.partner();
});

const until = (holds: () => boolean) => eventually(holds, Boolean);
const cancelled = (turn: Turn) => until(() => turn.isCancelled);
const submit = (options = {}) => client.submit('translate', { text: 'hello' }, options);
const sentIds = () => partner.requests.flatMap(({ messageId }) => messageId ?? []);

it('sends text or data, and returns the parts of all artifacts', async () => {
  const files = [
    { url: 'https://partner.example/a.pdf', filename: 'a.pdf', mediaType: 'application/pdf' },
    { raw: 'aGk=', filename: 'b.txt' },
  ];
  partner.onTurn = (turn) =>
    turn
      .begin()
      .artifact([{ text: 'bon' }, { text: 'jour' }, { data: { sure: true } }])
      .artifact([{ text: 'salut' }, ...files], false, 'b')
      .end();
  await fleet.bridge(partner.url);
  expect(await client.result(await submit())).toEqual({
    text: 'bonjour\nsalut',
    data: [{ sure: true }],
    files: [
      { name: 'a.pdf', media_type: 'application/pdf', url: 'https://partner.example/a.pdf' },
      { name: 'b.txt', media_type: '', base64: 'aGk=' },
    ],
  });
  await client.result(await client.submit('translate', { text: 'hello', to: 'fr' }));
  expect(partner.turns.map(({ input }) => input)).toEqual(['hello', { text: 'hello', to: 'fr' }]);
});

it('returns a message that is larger than a recorded effect', async () => {
  partner.onTurn = (turn) => turn.reply('x'.repeat(100_000));
  await fleet.bridge(partner.url);
  expect(await client.result(await submit())).toMatchObject({ text: 'x'.repeat(100_000) });
  expect(partner.turns).toHaveLength(1);
});

it('holds no slot for long tasks, and continues them in another bridge', async () => {
  const first = await fleet.bridge(partner.url);
  const tasks = [await submit(), await submit()];
  await partner.turn(2);
  await Promise.all(tasks.map(fleet.suspended));
  await first.stop();
  for (const turn of partner.turns) turn.end('COMPLETED', 'done');
  await fleet.bridge(partner.url);
  for (const task of tasks) expect(await client.result(task)).toMatchObject({ text: 'done' });
  expect(partner.turns).toHaveLength(2);
  const cleanups = await client.tasks({ capability: 'translate-cleanup' });
  expect(await Promise.all(cleanups.map(({ id }) => client.result(id)))).toEqual(Array(2).fill({ cancelled: false }));
  expect(partner.count('CancelTask')).toBe(0);
});

it('returns the last words of the agent if its artifacts have no text', async () => {
  await fleet.bridge(partner.url);
  partner.onTurn = (turn) =>
    turn
      .begin()
      .artifact([{ data: { rows: 7 } }])
      .end('COMPLETED', 'two rows failed');
  expect(await client.result(await submit())).toMatchObject({ text: 'two rows failed', data: [{ rows: 7 }] });
  partner.onTurn = (turn) => turn.begin().status('WORKING', 'thinking').status('WORKING', 'bonjour').end();
  expect(await client.result(await submit())).toMatchObject({ text: 'bonjour' });
});

describe('failures', () => {
  it('starts during an outage, and repeats a message with the same id', async () => {
    partner.intercept = (_, response) => response.destroy();
    await fleet.bridge(partner.url);
    const statuses = [503, 429];
    partner.intercept = (method, response) =>
      method === 'SendMessage' && statuses.length > 0 && response.writeHead(statuses.shift()!).end();
    partner.onTurn = (turn) => turn.reply('done');
    await client.result(await submit({ retry: { max_attempts: 2 } }));
    expect(sentIds()).toEqual(Array(3).fill(sentIds()[0]));
  });

  it('retries a failed or forgotten task with a new id, and charges each', async () => {
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    const task = await submit({ budget: { usd: 10 } });
    (await partner.turn(1)).end('FAILED');
    await partner.turn(2);
    await fleet.suspended(task);
    partner.forget();
    (await partner.turn(3)).end('FAILED', 'out of\nwords');
    expect(await client.outcome(task)).toMatchObject({
      reason: 'attempts_exhausted',
      error: { code: 'REMOTE_FAILED', message: expect.stringContaining('failed: "out of words"') },
    });
    expect(new Set(sentIds()).size).toBe(3);
    expect((await client.budgets.get(task))?.spent).toEqual({ usd: 3 });
  });

  it.each(['REJECTED', 'CANCELED', 'AUTH_REQUIRED'])('does not retry after %s', async (state) => {
    partner.onTurn = (turn) => turn.begin().end(state);
    await fleet.bridge(partner.url);
    const outcome = await client.outcome(await submit());
    expect(outcome).toMatchObject({ reason: 'not_retryable', error: { code: 'REMOTE_REFUSED' } });
    expect(partner.turns).toHaveLength(1);
  });

  it('counts outages for the breaker, but not refusals', async () => {
    let status = 400;
    partner.intercept = (method, response) => method !== 'card' && response.writeHead(status).end();
    await fleet.bridge(partner.url, { breaker: { volume: 2, percent: 10, openMs: 60_000 } });
    for (let n = 0; n < 4; n++) expect((await client.outcome(await submit())).reason).toBe('not_retryable');
    const opened = new Promise((resolve) => void client.subscribe('breaker.opened', resolve));
    status = 502;
    for (let n = 0; n < 4; n++) await submit();
    await opened;
  });

  it.each([502, 404, 401])('uses no attempts for status %d while the remote task runs, and says so', async (status) => {
    await fleet.bridge(partner.url);
    partner.intercept = (method, response) => method === 'GetTask' && response.writeHead(status).end();
    const task = await submit({ retry: { max_attempts: 1 } });
    await until(() => partner.count('GetTask') >= 3);
    const { sentence } = await eventually(
      () => explain(storeReader(client.instance), task.id),
      ({ reason }) => reason === 'suspended',
    );
    expect(sentence).toMatch(new RegExp(`no response since .* responded with ${status}`));
    partner.intercept = undefined;
    partner.turns[0]!.end('COMPLETED', 'done');
    expect(await client.result(task)).toMatchObject({ text: 'done' });
  });

  it('counts an outage that outlasts outageMs, also for the breaker', async () => {
    await fleet.bridge(partner.url, { outageMs: 300, breaker: { volume: 2, percent: 50, openMs: 60_000 } });
    const opened = new Promise((resolve) => void client.subscribe('breaker.opened', resolve));
    partner.intercept = (method, response) => method === 'GetTask' && response.writeHead(502).end();
    const tasks = await Promise.all([1, 2].map(() => submit({ retry: { max_attempts: 1 } })));
    for (const task of tasks) expect((await client.outcome(task)).error?.code).toBe('REMOTE_UNAVAILABLE');
    await opened;
    for (const turn of partner.turns) await cancelled(turn);
  });

  it('measures each outage from its own start', async () => {
    await fleet.bridge(partner.url, { outageMs: 1 });
    partner.intercept = (method, response) =>
      method === 'GetTask' && partner.count(method) % 2 === 1 && response.writeHead(502).end();
    const task = await submit({ retry: { max_attempts: 1 } });
    await until(() => partner.count('GetTask') >= 6);
    partner.turns[0]!.end('COMPLETED', 'done');
    expect(await client.result(task)).toMatchObject({ text: 'done' });
  });

  it('refuses a request', async () => {
    await fleet.bridge(partner.url);
    await expect(client.request('bridge', 'translate', {})).rejects.toThrow('Submit a task instead');
  });
});

describe('budgets', () => {
  it.each(['fail', 'ask'])("finishes a task that has spent the whole budget, under '%s'", async (onBudgetSpent) => {
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    const task = await submit({ budget: { usd: 1 }, onBudgetSpent });
    await fleet.suspended(task);
    (await partner.turn(1)).end('COMPLETED', 'done');
    expect(await client.result(task)).toMatchObject({ text: 'done' });
    expect((await client.budgets.get(task))?.spent).toEqual({ usd: 1 });
  });

  it.each(['remote 1 sent', 'remote 1 charged'])("charges once if recording '%s' fails", async (lost) => {
    const { tasks } = client.instance.ports;
    const once = tasks.once.bind(tasks);
    const spy = jest.spyOn(tasks, 'once').mockImplementation((id, token, key, result) => {
      if (key !== lost || result === undefined) return once(id, token, key, result);
      spy.mockRestore();
      return Promise.reject(new Error('interrupted'));
    });
    partner.onTurn = (turn) => turn.begin().end('COMPLETED', 'done');
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    const task = await submit({ budget: { usd: 1 } });
    expect(await client.result(task)).toMatchObject({ text: 'done' });
    expect(await client.task(task)).toMatchObject({ failed_attempts: 1, cost: { usd: 1 } });
  });

  it('sends nothing that the budget cannot pay for', async () => {
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    expect((await client.outcome(await submit({ budget: { usd: 0.5 } }))).error?.code).toBe('BUDGET_SPENT');
    expect(sentIds()).toEqual([]);
  });
});

describe('cancellation', () => {
  it('reaches the remote task of a suspended task', async () => {
    await fleet.bridge(partner.url, { price: { usd: 1 }, pollMs: 60_000 });
    const task = await submit({ budget: { usd: 1 } });
    await fleet.suspended(task);
    await client.cancel(task);
    await cancelled(await partner.turn(1));
  });

  it('reaches a remote task whose id arrives after it', async () => {
    partner.onTurn = () => undefined;
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    const task = await submit();
    const turn = await partner.turn(1);
    await client.cancel(task, { tree: true });
    await cancelled(turn.begin());
    expect((await client.task(task))?.cost).toEqual({ usd: 1 });
  });

  it('passes on a deadline', async () => {
    await fleet.bridge(partner.url);
    const deadlineAt = new Date(Date.now() + 3000);
    await submit({ deadlineAt });
    await cancelled(await partner.turn(1));
    expect(partner.turns[0]!.metadata).toEqual({ deadline_at: deadlineAt.toISOString() });
  });
});

describe('questions', () => {
  const asked = async (words: string) => {
    const isAsked = (question: string) => question.endsWith(`asks: "${words}"`);
    await eventually(
      () => client.approvals(),
      (all) => all.flatMap(({ questions = {} }) => Object.values(questions)).some(isAsked),
    );
  };

  it('go to a person, whose answers continue the same remote task', async () => {
    const questions = ['Which language?', 'Formal?'];
    partner.onTurn = (turn) =>
      questions.length > 0
        ? turn.begin().end('INPUT_REQUIRED', questions.shift())
        : turn.begin().end('COMPLETED', 'ok');
    await fleet.bridge(partner.url);
    const task = await submit();
    await asked('Which language?');
    await client.approve(task, { note: 'French' });
    await asked('Formal?');
    await client.approve(task, { key: await pendingKey(client, task), data: { formal: true } });
    expect(await client.result(task)).toMatchObject({ text: 'ok' });
    expect(partner.turns.map(({ input }) => input)).toEqual(['hello', 'French', { formal: true }]);
    expect(new Set(partner.turns.map(({ message }) => message.taskId)).size).toBe(1);
  });

  it('show their data parts, and that they were cut', async () => {
    const data = { tool: 'delete', rows: Array(500).fill('') };
    partner.onTurn = (turn) => turn.begin().end('INPUT_REQUIRED', { data });
    await fleet.bridge(partner.url);
    await submit();
    const [approval] = await eventually(
      () => client.approvals(),
      (all) => all.length > 0,
    );
    expect(Object.values(approval!.questions!)[0]).toMatch(/asks: .*tool.*delete.*…"$/);
  });

  it('cancel the remote task if refused, and a replay starts another', async () => {
    partner.onTurn = (turn) => turn.begin().end('INPUT_REQUIRED', 'Your password?');
    await fleet.bridge(partner.url);
    const task = await submit();
    await asked('Your password?');
    await client.refuse(task, { reason: 'no' });
    expect((await client.outcome(task)).error?.code).toBe('REMOTE_REFUSED');
    const [cleanup] = await client.tasks({ capability: 'translate-cleanup' });
    expect(await client.result(cleanup!.id)).toEqual({ cancelled: true });
    partner.onTurn = (turn) => turn.reply('done');
    const letters = await DeadLetters.of(client.instance);
    await eventually(
      () => letters.replay({ filter: { task: task.id } }).then(() => client.task(task.id)),
      (seen) => seen?.status !== 'dead',
    );
    expect(await client.result(task)).toMatchObject({ text: 'done' });
  });
});

describe('streams', () => {
  async function streaming(pollMs: number) {
    partner = await fleet.partner(true);
    await fleet.bridge(partner.url, { pollMs });
    const task = await submit();
    const entries: StreamEntry[] = [];
    const ended = (async () => {
      for await (const entry of client.stream(task)) entries.push(entry);
    })();
    const text = () =>
      applyEntries(entries)
        .map(({ data }) => data)
        .join('');
    return { task, entries, ended, text, turn: await partner.turn(1) };
  }

  it('passes parts on as they arrive, and lends the slot meanwhile', async () => {
    const { task, ended, text, turn } = await streaming(60_000);
    turn.artifact([{ text: 'bon' }]);
    await until(() => text() === 'bon');
    partner.onTurn = (other) => other.reply('other');
    await client.result(await submit());
    turn.artifact([{ text: 'jour'.repeat(20_000) }], true).end();
    await ended;
    expect(text()).toBe(`bon${'jour'.repeat(20_000)}`);
    expect(await client.result(task)).toMatchObject({ text: text() });
    expect(partner.count('SubscribeToTask')).toBe(1);
  });

  it('repeats nothing after a suspension', async () => {
    const { task, entries, ended, text, turn } = await streaming(100);
    turn.artifact([{ text: 'bon' }]);
    await fleet.suspended(task);
    turn.artifact([{ text: 'jour' }], true).end();
    await ended;
    expect(text()).toBe('bonjour');
    expect(entries.map(({ type }) => type)).toEqual(['chunk', 'chunk', 'end']);
  });

  it('keeps its chunks during an outage', async () => {
    const { entries, ended, text, turn } = await streaming(100);
    turn.artifact([{ text: 'bon' }]);
    await until(() => text() === 'bon');
    const polls = partner.count('GetTask');
    partner.intercept = (_, response) => response.destroy();
    await until(() => partner.count('GetTask') >= polls + 3);
    partner.intercept = undefined;
    turn.artifact([{ text: 'jour' }], true).end();
    await ended;
    expect(entries.map(({ type }) => type)).toEqual(['chunk', 'chunk', 'end']);
  });

  it.each(['final', 'first '])('corrects the stream if an artifact is replaced by %j', async (final) => {
    const { ended, text, turn } = await streaming(60_000);
    turn.artifact([{ text: 'first ' }, { text: 'draft' }]);
    await until(() => text() === 'first draft');
    turn.artifact([{ text: final }]).end();
    await ended;
    expect(text()).toBe(final);
  });
});
