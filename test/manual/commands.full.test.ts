// Runs the manual's shell examples, and the examples that contain their own assertions, against real servers.
// As an administrator: the examples belong to operators, publishers and administrators alike.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { capability, connect, NonRetryableError, RetryAfterError, workflow } from 'muster';
import { environmentOf, FOLDER } from '../interfaces/cli/terminal.js';
import { missing } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { itUnless } from '../support/skip.js';
import { type World, world } from '../support/world.js';
import { example } from './blocks.js';
import { evaluate, type Untyped } from './evaluate.js';
import { shell, typedIn } from './shell.js';

const API = 'http://127.0.0.1:8009';

let w: World;
let http: Caller;
/** Stands for the reader's other services: Slack, and a shop with a health check. */
const outside = createServer((request, response) => void text(request).then(() => response.end()));
const outsideUrl = () => `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;

/** Does what its input says. It is offered under the names that the examples use, since each name costs five queues. */
const scripted = (name: string) =>
  workflow(name, async (input: Untyped, flow) => {
    if (input?.asks) return flow.decision(input.asks, { question: 'May I?', risk: 0.2 });
    if (input?.spends)
      await flow.step('spend', async () => (await flow.context.reserve(input.spends)).settle(input.spends));
    if (input?.logs) await flow.step('log', () => flow.context.log.warn(input.logs));
    if (input?.waits && flow.context.attempt === 1) throw new RetryAfterError('later', 3_600_000);
    return input;
  });
const charge = capability('charge', { breaker: false }).handle((input: Untyped) => {
  if (input.args !== undefined || input.repo === 'wbe') throw new NonRetryableError('timeout');
  return input;
});

beforeAll(async () => {
  await once(outside.listen(0, '127.0.0.1'), 'listening');
  Object.assign(process.env, { MUSTER_SECRET_SLACK_URL: outsideUrl() });
  w = await world({
    settings: { MUSTER_CALLBACK_HOSTS: '127.0.0.1', MUSTER_DESTINATIONS: 'amq.gen-*,exchange:shop/order.*' },
  });
  await w.manager();
  http = await serving(w.client);
  const greet = capability('greet').handle((input: Untyped) => `Hello, ${input.name}`);
  await w.join('reviewer-1', [greet, charge, scripted('invoice'), scripted('deploy')], { concurrency: 8 });
});
afterAll(async () => {
  await http.stop();
  await w.close();
  outside.close();
});

const run = (script: string, replace: Record<string, string> = {}, more = {}) =>
  shell(script, { environment: { ...environmentOf(w), ...more }, replace });
/** What each `muster` command of the script has printed. */
const printedBy = async (...args: Parameters<typeof run>) => (await run(...args)).printed;
const has = (words: string) => expect.stringContaining(words);
const ANY = expect.any(String);

const reaches = (id: string, status: string) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.status === status,
  );

/** Submits a task, and waits until it has the status. */
async function aTask(name: string, input: object, status = 'completed', options = {}): Promise<string> {
  const { id } = await w.client.submit(name, input, options);
  await reaches(id, status);
  return id;
}

const lettersOf = (filter: object, count = 1) =>
  eventually(
    async () => (await w.client.deadLetters.list(filter)).items,
    ({ length }) => length >= count,
  );

async function aDeadLetter(input: object, options = {}): Promise<string> {
  const { id } = await w.client.submit('charge', input, options);
  await lettersOf({ task: id });
  return id;
}

it.each([
  ['limits', example('guides/limits', "limits.set('customer:*'")],
  ['delays', example('guides/scheduling', 'deadlineMs')],
  ['expiration', example('guides/scheduling', 'expirationMs')],
  ['schedules', example('guides/scheduling', 'client.schedules.add')],
  ['unique keys', example('guides/ordering', 'again.deduplicated')],
  ['debouncing', example('guides/ordering', 'debounceMs')],
])('the assertions of the example of %s hold', (_, code) => evaluate(code, { given: { assert, client: w.client } }));

it('a client connects to the addresses in its option', async () => {
  const code = example('guides/application', 'rediss://')
    .replace(/rediss:[^']*/, `${w.settings.REDIS_URL}`)
    .replace(/amqps:[^']*/, w.amqpUrl);
  Object.assign(process.env, { MUSTER_PREFIX: w.prefix, MUSTER_LOG_LEVEL: 'silent' });
  const client = await evaluate(code, { given: { connect }, returns: 'client' });
  expect(await client.agents().finally(() => client.close())).toMatchObject([{ agent: { agent_id: 'reviewer-1' } }]);
});

it('limits and pauses', async () => {
  const printed = await printedBy(example('guides/limits', 'queue pause', 'limit set warehouse'));
  expect(printed.slice(4, 6)).toEqual([has('warehouse'), has('20/s')]);
});

it('schedules', async () => {
  expect((await printedBy(example('guides/scheduling', 'schedule add')))[1]).toContain('weekday-greeting');
  expect(await w.client.schedules.list()).toEqual([]);
});

it('breakers', async () => {
  const [list, open, close] = example('guides/breakers', 'muster breaker open').split('\n');
  const printed = await printedBy([open, list, close, list].join('\n'));
  expect([printed[1], printed[3]]).toEqual([
    expect.stringMatching(/bank +open/),
    expect.not.stringMatching(/bank +open/),
  ]);
});

it('caps', async () => {
  expect((await printedBy(example('operations/backlog', 'queue cap')))[2]).toMatch(
    /(?=.*tenant:acme)(?=.*capability:export)/s,
  );
});

it('skipping and completing a task', async () => {
  const [skip, complete] = example('guides/runs', 'task skip').split('\n');
  const [skipped, completed] = [await w.client.submit('unoffered'), await w.client.submit('unoffered')];
  expect(await printedBy(skip!, { ID: skipped.id })).toEqual([has('is skipped')]);
  await run(complete!, { ID: completed.id });
  expect(await w.client.result(completed)).toEqual({ passed: 12 });
});

it('approvals', async () => {
  const [approve, refuse] = example('guides/approvals', 'task refuse').split('\n');
  const [first, second] = [
    await aTask('invoice', { asks: 'pay' }, 'suspended', { tenant: 'globex' }),
    await aTask('invoice', { asks: 'pay' }, 'suspended'),
  ];
  expect(await printedBy(example('guides/approvals', '--dry-run'), { acme: 'globex' })).toEqual([has(first)]);
  await run(approve!, { ID: first, KEY: 'pay' });
  await run(refuse!, { ID: second, KEY: 'pay' });
  expect(await w.client.result(first)).toMatchObject({
    approved: true,
    data: { channel: 'blog' },
    comment: 'Looks good',
  });
  expect(await w.client.result(second)).toMatchObject({ approved: false, comment: 'Too long' });
});

it('the answer false to a question', async () => {
  const ID = await aTask('invoice', { asks: 'pay' }, 'suspended');
  await run(example('integrations/langgraph', '--data false'), { ID, KEY: 'pay' });
  expect(await w.client.result(ID)).toMatchObject({ data: false });
});

it('automatic approvals', async () => {
  const [allow, ...rest] = example('guides/autonomy', 'autonomy allow').split('\n');
  await run(allow!);
  const TASK = await aTask('deploy', { asks: 'go' });
  await run(rest.join('\n'), { TASK });
  await w.client.cancel(await aTask('deploy', { asks: 'go' }, 'suspended'));
});

it('triggers on failures', async () => {
  const checked = once(outside, 'request') as Promise<IncomingMessage[]>;
  await run(example('guides/autonomy', 'trigger set shop'), { 'http://127.0.0.1:8080': outsideUrl() });
  expect((await checked)[0]!.url).toBe('/health');
  for (const name of ['shop', 'builds']) await w.client.triggers.remove(name);
});

it('notifications', async () => {
  const posted = once(outside, 'request') as Promise<IncomingMessage[]>;
  await run(example('guides/notifications', '--format slack'), { '...': outsideUrl() });
  expect((await posted)[0]!.method).toBe('POST');
  await run(example('guides/notifications', '--format linear'), { 'https://api.linear.app': outsideUrl() });
  expect(await w.client.notifications.list()).toMatchObject([{ name: 'ops' }, { name: 'reviews', format: 'linear' }]);
  for (const name of ['ops', 'reviews']) await w.client.notifications.remove(name);
});

describe('dead letters', () => {
  const discardAll = () => run("muster dlq discard --all --because 'the test is over'");
  beforeEach(discardAll);
  afterAll(discardAll);

  it('are grouped, edited and replayed', async () => {
    const id = await aDeadLetter({ repo: 'wbe' });
    expect((await printedBy(example('guides/dead-letters', 'dlq groups')))[0]).toContain('timeout');
    expect(await w.client.result(id)).toEqual({ repo: 'web' });
  });

  it('are replayed by id, and previewed by filter', async () => {
    const [ID, other] = [await aDeadLetter({ repo: 'wbe' }), await aDeadLetter({ repo: 'wbe' })];
    await run(example('guides/dead-letters', '--since 2h'), { ID });
    await eventually(
      () => w.client.task(ID),
      (task) => task?.attempt === 2 && task.status === 'dead',
    );
    expect(await w.client.task(other)).toMatchObject({ attempt: 1 });
  });

  it('are corrected by their fingerprint', async () => {
    const id = await aDeadLetter({ args: [1] });
    const [{ fingerprint }] = (await lettersOf({ task: id })) as Untyped;
    const preview = example('guides/dead-letters', '--fingerprint');
    await run(preview, { '3f2a': fingerprint.slice(0, 4) });
    expect(await w.client.task(id)).toMatchObject({ status: 'dead' });
    await run(preview, { '3f2a': fingerprint.slice(0, 4), '--dry-run': '' });
    expect(await w.client.result(id)).toEqual({ parameters: [1] });
  });

  it('are discarded, exported and imported', async () => {
    const [ID, kept] = [await aDeadLetter({ repo: 'wbe' }), await aDeadLetter({ repo: 'wbe' })];
    await run(example('guides/dead-letters', 'dlq discard'), { ID });
    expect(readFileSync(join(FOLDER, 'letters.jsonl'), 'utf8')).toContain(kept);
    expect(await lettersOf({})).toMatchObject([{ task: kept }]);
  });

  it('are explained and found', async () => {
    const ID = await aDeadLetter({ repo: 'wbe' }, { labels: { team: 'web' } });
    // The doctor warns about the settings of the test's servers, and then exits with 1.
    const script = example('operations/troubleshooting', 'task why').replace(/muster doctor/, '$& || [ $? = 1 ]');
    expect(await printedBy(script, { ID })).toEqual([has('timeout'), has('submitted'), has('charge'), has('RabbitMQ')]);
    expect(await printedBy(example('operations/observability', 'muster search'))).toEqual([has(ID)]);
  });
});

it('budgets and costs', async () => {
  const options = { budget: { usd: 1 }, labels: { customer: 'Acme' } };
  const ID = await aTask('invoice', { spends: { usd: 2 } }, 'dead', options);
  await lettersOf({ task: ID });
  await run(example('guides/budgets', 'budget raise'), { ID });
  await reaches(ID, 'completed');
  const today = new Date().toISOString().slice(0, 10);
  const yesterday = new Date(Date.now() - 86_400_000).toISOString().slice(0, 10);
  const days = { '2026-01-01': yesterday, '2026-01-31': today };
  expect(await printedBy(example('guides/budgets', 'muster cost'), { TASK_ID: ID, ...days })).toEqual([
    has('Acme'),
    has(ID),
  ]);
});

it('a retry that is due now', async () => {
  const ID = await aTask('invoice', { waits: true }, 'retrying');
  await run(example('guides/retries', 'run-now'), { ID });
  await reaches(ID, 'completed');
});

it('lists and logs of tasks', async () => {
  const scheduled = await aTask('greet', {}, 'scheduled', { delayMs: 3_600_000, labels: { customer: 'Acme' } });
  expect(await printedBy(example('guides/task-trees', '--state scheduled'))).toEqual([ANY, has(scheduled)]);
  const TASK = await aTask('invoice', { logs: 'row 7 is empty' });
  expect(await printedBy(example('guides/task-trees', 'task logs'), { TASK })).toEqual([has('row 7'), has('row 7')]);
});

it('work is found by its source id', async () => {
  const id = await aTask('greet', { name: 'Ann' }, 'completed', { idempotencyKey: '2027/001' });
  const { printed, out } = await run(example('guides/tasks', '--source-id'), { [API]: http.api.url });
  expect(printed).toEqual([has(id), has(id)]);
  expect(out).toContain('"output":"Hello, Ann"');
});

it('repairs', async () => {
  const { id: newsletter } = await w.client.submit('newsletter');
  const { id: misspelled } = await w.client.submit('sumarize');
  const delayed = await aTask('invoice', {}, 'scheduled', { delayMs: 3_600_000 });
  // A reader confirms the move at the terminal.
  const [preview] = await printedBy(example('operations/repairs', 'task move'), { summarize: 'summarize --yes' });
  expect([preview, ...(await printedBy(example('operations/troubleshooting', 'task cancel')))]).toEqual([
    has('1 '),
    has('1 '),
  ]);
  expect(await w.client.task(newsletter)).not.toMatchObject({ status: 'cancelled' });
  expect(await w.client.task(misspelled)).toMatchObject({ capability: 'summarize' });
  await reaches(delayed, 'completed');
  for (const id of [newsletter, misspelled]) await w.client.cancel(id);
});

it('subscriptions', async () => {
  let calls = 0;
  const listener = () => {
    if (++calls === 1) throw new NonRetryableError('down');
  };
  const subscription = await w.client.subscribe('order.#', listener, { durable: 'billing' });
  await w.client.publish('order.paid', {});
  await lettersOf({ subscription: 'billing' });
  const [list, letters, replay, ...removal] = example('guides/events', 'subscription list').split('\n');
  expect(await printedBy([list, letters, replay].join('\n'))).toEqual([has('order.#'), has('down'), ANY]);
  await eventually(
    () => calls,
    (count) => count === 2,
  );
  await subscription.cancel();
  await run(removal.join('\n'));
  expect((await printedBy(list!))[0]).not.toContain('billing');
});

it('triggers on queues', async () => {
  const channel = await (await w.amqp()).createChannel();
  const [orders, invoices, legacy] = ['orders', 'invoices', 'legacy'].map(
    (name) => `app-${w.prefix}-${name}`,
  ) as Untyped;
  for (const queue of [orders, invoices, legacy]) await channel.assertQueue(queue, { expires: 600_000 });
  const queues = { '--queue orders': `--queue ${orders}` };
  const first = example('integrations/rabbitmq', 'trigger show orders');
  expect((await printedBy(first, { ...queues, fulfil: 'charge' }))[1]).toContain(orders);

  channel.sendToQueue(orders, Buffer.from('{order'), { contentType: 'application/json' });
  const [{ id: ID }] = (await lettersOf({ capability: 'muster-trigger' })) as Untyped;
  await run(example('integrations/rabbitmq', 'muster-trigger'), { ID });
  const results = async () =>
    (await w.client.tasks({ capability: 'charge' })).map(({ result }) => JSON.stringify(result));
  await eventually(results, (all) => all.includes('{"order":7}'));

  await run(example('integrations/rabbitmq', '--reply-body'), { ...queues, invoices, legacy, book: 'invoice' });
  const replies = Promise.withResolvers<Untyped>();
  const { queue: replyTo } = await channel.assertQueue('', { exclusive: true });
  await channel.consume(replyTo, replies.resolve);
  channel.sendToQueue(legacy, Buffer.from('{"number":7}'), { replyTo });
  expect(String((await replies.promise).content)).toBe('<result status="completed">7</result>');
  for (const name of ['orders', 'rpc', 'xml']) await w.client.triggers.remove(name);
  for (const queue of [orders, invoices, legacy]) await channel.deleteQueue(queue);
});

it('an HTTP agent serves a request', async () => {
  const [post, register, claim, , respond] = example('integrations/http-agents', 'requests/claim').split('\n');
  const call = async (line: string, replace = {}) =>
    (await run(`${post}\n${line}`, replace, { API: http.api.url })).out;
  await call(register!);
  const claimed = call(claim!);
  const answer = w.client.request('ann', 'count', { text: 'abc' }, { wait: true });
  const [{ request, reply_to }] = JSON.parse(await claimed).requests;
  expect(request).toMatchObject({ action: 'count', parameters: { text: 'abc' } });
  await call(respond!, { 'eyJr...': reply_to });
  expect(await answer).toBe(3);
});

it('an HTTP agent submits a subtask once', async () => {
  await http.ask('POST /register', {
    body: { agent_id: 'bob', agent_name: 'Bob', capabilities: [{ name: 'research' }] },
  });
  const { id: TASK } = await w.client.submit('research');
  const claimed = await http.ask('POST /agents/bob/claim', { body: { holding: [], wait_seconds: 30 } });
  expect(claimed).toMatchObject({ status: 200 });
  const [{ token }] = claimed.body.tasks;
  const variables = { API: http.api.url, AGENT: 'bob', TASK, TOKEN: String(token) };
  for (const _ of [1, 2]) await run(example('integrations/http-agents', 'muster-call'), {}, variables);
  expect(await w.client.tasks({ parent: TASK })).toMatchObject([{ capability: 'summarize' }]);
  await w.client.cancel(TASK);
});

it('live events have the documented fields', async () => {
  const fields = (json: string) => Object.keys(JSON.parse(json));
  const socket = new WebSocket(`${http.api.url.replace('http', 'ws')}/api/v1/events/ws?pattern=task.completed&after=0`);
  const message = once(socket, 'message');
  await aTask('greet', { name: 'Ann' });
  const [{ data }] = await message;
  socket.close();
  expect(fields(data)).toEqual(fields(example('integrations/http', '"seq"')));

  const stream = typedIn(example('integrations/http', 'curl -N')).trim();
  // The stream never ends, so curl fails once `grep` has read enough and more events follow.
  const reading = run(`{ ${stream} || true; } | grep -m1 -B1 -A1 'event: task.completed'`, { [API]: http.api.url });
  const isRead = reading.then(() => true);
  await eventually(() => Promise.race([isRead, aTask('greet', { name: 'Ann' }).then(() => false)]), Boolean);
  const [id, event, body] = (await reading).out.split('\n');
  const [, shownEvent, shownBody] = example('integrations/http', 'event: task.completed').split('\n');
  expect([id, event]).toEqual([expect.stringMatching(/^id: \d+-\d+$/), shownEvent]);
  expect(fields(body!.slice(6))).toEqual(expect.arrayContaining(fields(shownBody!.slice(6).replace(',...', ''))));
});

it('the state of the fleet', async () => {
  expect(await printedBy(example('operations/observability', 'muster throughput'))).toEqual([
    has('online'),
    has('greet'),
    ANY,
  ]);
});

it("a task's trace", async () => {
  expect((await printedBy(example('operations/tracing', 'ID=$(')))[1]).toMatch(/trace +[\da-f]{32}/);
});

itUnless(missing('amqp-tools'))("a publisher's trace continues", async () => {
  await run(example('operations/tracing', 'amqp-publish'), { 'muster.task': `${w.prefix}.task` });
  await reaches('traced-1', 'completed');
  expect(await printedBy('muster task show traced-1')).toEqual([has('7d1c5a90e3b24f6e8a0b9c3d2e1f4a5b')]);
});

describe('releases', () => {
  const listed = async () =>
    Object.fromEntries((await w.client.releases.list()).map(({ name, status }) => [name, status]));
  const deploy = (release: string, name = 'ship') =>
    w.join(`${name}-${release.replaceAll('.', '-')}`, scripted(name), { release });
  const pinOf = async (id: string) => (await w.client.task(id))!.release;

  it('are promoted, moved, rolled back and given up', async () => {
    await deploy('v41');
    const early = await aTask('ship', { asks: 'go' }, 'suspended');
    const [canary, , show, promote] = example('guides/releases', '--percent 10').split('\n');
    await run(canary!);
    await deploy('v42');
    expect(await printedBy(show!)).toEqual([has('takes 10% of new work')]);
    expect(await listed()).toEqual({ v41: 'current', v42: 'canary' });
    await run(promote!);

    await run(example('guides/releases', 'move v41 --dry-run'));
    expect(await pinOf(early)).toBe('v42');
    await run(example('guides/releases', 'wrong totals'));
    expect([await pinOf(early), await listed()]).toEqual(['v41', { v41: 'current', v42: 'retired' }]);

    await run(`${promote}\nmuster release move v41`);
    await w.join('ship-plain', scripted('ship'));
    await run(example('guides/releases', 'without a release'));
    expect(await listed()).toEqual({ v41: 'retired', v42: 'retired' });
    await w.client.approve(early);
    await reaches(early, 'completed');
    expect(await w.client.task(early)).toMatchObject({ agent: has('ship-plain') });
  });

  it('are rolled back for one service', async () => {
    for (const release of ['1.3.0', '1.4.0']) await deploy(release, 'send-mail');
    await run(example('guides/releases', '--capability send-mail'));
    expect(await listed()).toMatchObject({ '1.3.0': 'current', '1.4.0': 'retired' });
  });
});

// The remaining tests create API keys, after which the API refuses callers without one.

it('tenants', async () => {
  await run(example('guides/tenants', 'tenant create'));
  expect(await w.client.tenants.get('acme')).toMatchObject({ budget: { usd: 80 } });
  expect(await printedBy(example('guides/tenants', 'Acme backend'))).toEqual([has('mst_')]);
  const id = await aTask('greet', { name: 'Ann' }, 'completed', { tenant: 'acme' });
  // A reader confirms the erasure at the terminal.
  await run(`${example('guides/tenants', 'tenant erase').trimEnd()} --yes`);
  expect(readFileSync(join(FOLDER, 'acme.ndjson'), 'utf8')).toContain(id);
  expect(await w.client.task(id)).toBeUndefined();
});

it('API keys and the journal', async () => {
  const [create, ...rest] = typedIn(example('operations/security', 'night shift')).split('\n');
  const [, id] = /mst_([^_]+)_/.exec((await run(create!)).out)!;
  expect((await printedBy(rest.join('\n'), { '0f3k9q2vwx': id! }))[1]).toContain('night shift');
  const printed = await printedBy(typedIn(example('operations/security', 'muster journal')));
  expect(printed).toEqual([has(id!), has('agent.join'), ANY, has('intact'), ANY, has('intact')]);
});

it('an erasure of a label spares other work', async () => {
  const id = await aTask('greet', { name: 'Ann' });
  expect(await printedBy(example('operations/erasure', 'muster erase'))).toEqual([has('nothing'), has('nothing')]);
  expect(await w.client.task(id)).toBeDefined();
});

it('a purge spares recent work', async () => {
  const id = await aTask('greet', { name: 'Ann' });
  expect((await printedBy(example('operations/storage', 'muster purge')))[0]).toContain('Would keep');
  expect(await w.client.task(id)).toBeDefined();
});
