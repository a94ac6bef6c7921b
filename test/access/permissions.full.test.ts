/**
 * Agents with their own users on real servers: every permitted operation works, and every other is denied.
 *
 * @isolated It registers a global tracer.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { resolve as resolvePath } from 'node:path';
import type { Channel, ChannelModel, Options } from 'amqplib';
import { Redis } from 'ioredis';
import { agent as defineAgent } from '../../src/app/agent/define.js';
import { keysFor } from '../../src/app/catalog.js';
import type { Client } from '../../src/app/client/client.js';
import { deadLetterQueue, exchangeName, inboxQueue, malformedQueue, taskQueue } from '../../src/base/bus/topology.js';
import { capability } from '../../src/core/worker/capability.js';
import { type Environment, json, muster } from '../interfaces/cli/terminal.js';
import { missing } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { JaegerCollector } from '../support/jaeger-collector.js';
import { printed, root, run } from '../support/muster-program.js';
import { packQueued } from '../support/packs.js';
import { itUnless } from '../support/skip.js';
import { LockedWorld } from './locked-world.js';
// These suites share the servers, each with a separate prefix.
import './apply.suite.js';
import './broker-only.suite.js';
import './certificate-login.suite.js';
import './doctor.suite.js';
import './doctor-queues.suite.js';
import './large-roster.suite.js';
import './outside.suite.js';
import './postgres.suite.js';
import './refused-queue.suite.js';
import './tls.suite.js';

jest.setTimeout(300_000);

const AGENT_PY = resolvePath(__dirname, '../../examples/protocol/agent.py');

let locked: LockedWorld;
let client: Client;
const p = (): string => locked.prefix;
const exchange = (kind: Parameters<typeof exchangeName>[1]): string => exchangeName(p(), kind);

beforeAll(async () => {
  locked = await LockedWorld.start();
});
afterAll(() => locked.stop());

it('creates the users that a dry run lists, and is idempotent', async () => {
  const dry = await locked.apply('--dry-run');
  expect(dry).toMatchObject({ code: 0, document: { dry_run: true } });
  const made = await locked.apply();
  expect(made.document.changes).toEqual(dry.document.changes);
  expect(made.document.changes.map(({ what }) => what)).toEqual(
    expect.arrayContaining([
      `+ user ${p()}.agent.ann`,
      `+ permissions of ${p()}.manager`,
      `+ user ${p()}.agent.bob (Redis)`,
    ]),
  );
  expect(await locked.apply()).toMatchObject({ code: 0, document: { changes: [] } });
});

it('revokes a manually added permission', async () => {
  const url = new URL(locked.services.managementUrl!);
  const headers = {
    authorization: `Basic ${Buffer.from(`${url.username}:${url.password}`).toString('base64')}`,
    'content-type': 'application/json',
  };
  const put = (path: string, body: object) =>
    fetch(`http://${url.host}/api${path}`, { method: 'PUT', headers, body: JSON.stringify(body) });
  const user = `${p()}.agent.ann`;
  await put(`/permissions/%2F/${user}`, { configure: '.*', write: '.*', read: '.*' });
  await put(`/topic-permissions/%2F/${user}`, { exchange: 'amq.topic', write: '.*', read: '.*' });
  await locked.w.redis.call('ACL', 'SETUSER', user, '+flushall');
  const { document } = await locked.apply();
  const names = document.changes.map(({ what }) => what);
  expect(names).toContain(`~ permissions of ${user}`);
  expect(names).toContain(`~ permissions of ${user} (Redis)`);
  expect(names).toContain(`- topics of ${user}`);
  expect(await locked.apply()).toMatchObject({ document: { changes: [] } });
});

describe('within its permissions', () => {
  beforeAll(async () => {
    await locked.startManager();
    const work = capability('work').handle(async (input, context) => {
      const { attempt, kind } = context;
      const { fail, child, vote, thread, lock, emit } = input as {
        emit?: string;
        fail?: number;
        child?: boolean;
        vote?: string;
        thread?: string;
        lock?: string;
      };
      if ('learn' in (input as object))
        return context.approval('go').then(() => context.recentOutcomes({ comments: true }));
      if (lock !== undefined) return context.lock(lock, ({ token }) => typeof token);
      if (vote !== undefined) await context.client.votes.cast(vote, { choice: 'yes' });
      if (thread !== undefined) await context.client.threads.send(thread, 'Voted.');
      if (fail !== undefined && attempt <= fail) throw new Error(`attempt ${attempt} was to fail`);
      if (child === true) await context.client.submit('review', {});
      if (emit !== undefined) await context.emit(emit);
      return `${kind} ${attempt}`;
    });
    await locked.w.join('ann', [work, capability('review').handle(() => 'fine')], {}, locked.settings('agent.ann'));
    client = await locked.w.connect('client', locked.settings('publisher'));
  });

  it('it registers, runs a task, and its client gets the result', async () => {
    expect(await client.result(await client.submit('work', {}))).toBe('task 1');
  });

  it('the provisioner declares missing topology, and journals that', async () => {
    const env = { ...locked.settings('provisioner'), MUSTER_TOPOLOGY: 'create' } as unknown as Environment;
    const { code, document } = await json(['topology', 'apply', '--capability', 'new'], env);
    expect(code).toBe(0);
    expect(document.made).toContain(taskQueue(p(), 'new', 0));
    const [entry] = await locked.w.client.instance.ports.journal.read({ limit: 1 });
    expect(entry).toMatchObject({ action: 'topology.apply', details: { made: document.made } });
  });

  it('it votes and sends messages, and its client receives both', async () => {
    const vote = await client.votes.open('Merge?', { voters: ['ann'] });
    const thread = await client.threads.open('Merge', { with: ['ann'] });
    const heard = new Promise<{ from: string }>((resolve) => void client.threads.listen(resolve));
    await client.submit('work', { vote: vote.id, thread: thread.id });
    expect(await client.votes.result(vote)).toMatchObject({ decision: 'approved', ballots: [{ voter: 'ann' }] });
    expect(await heard).toMatchObject({ from: 'ann' });
  });

  it('it submits tasks, including to itself', async () => {
    const heard = locked.w.until('task.completed', { capability: 'review' });
    await client.result(await client.submit('work', { child: true }));
    await heard;
  });

  it('it retries through the delay ladder', async () => {
    const retry = { base_ms: 100, cap_ms: 200, max_attempts: 3 };
    const task = await client.submit('work', { fail: 2 }, { retry });
    expect(await client.result(task)).toBe('task 3');
  });

  it('its permanent failures become dead letters', async () => {
    const task = await client.submit('work', { fail: 9 }, { retry: { max_attempts: 1 } });
    await expect(client.result(task)).rejects.toMatchObject({ code: 'TASK_DEAD' });
    const { bus } = locked.w.client.instance.ports;
    const depth = () => bus.inspect(deadLetterQueue(p(), 'work'));
    await eventually(depth, (seen) => (seen?.messages ?? 0) > 0, { withinMs: 30_000 });
    // A manager indexes the dead letter, which is replayed below.
    await eventually(
      () => locked.w.client.instance.ports.letters.count(),
      (count) => count > 0,
      { withinMs: 30_000 },
    );
  });

  it('it reads recent failures and refusals, without the dead letters or the journal', async () => {
    const task = await client.submit('work', { learn: true });
    await eventually(() => locked.w.client.refuse(task, { reason: 'Not today' }), Boolean);
    expect(await client.result(task)).toMatchObject([
      { kind: 'refused', text: 'Not today' },
      { kind: 'failed', text: 'attempt 1 was to fail' },
    ]);
  });

  it('it takes part in a session', async () => {
    const ann = await locked.w.connect('ann', locked.settings('agent.ann'));
    const session = await client.sessions.start('slow');
    const joined = await ann.sessions.join('slow');
    expect([await joined.claim('errors'), await session.claim('errors')]).toEqual([true, false]);
    const seen = { category: 'observation', content: '502', confidence: 0.9, answers: 'errors' } as const;
    const finding = await joined.post(seen);
    const { id } = await joined.propose({ type: 'query', target: 'logs' });
    await joined.finish(id, { result: 3 });
    await session.update((context) => ({ ...context, suspect: 'database' }));
    await session.complete({ outcome: 'a timeout', right: [finding] });
    expect(await client.sessions.list()).toMatchObject([{ id: 'slow', state: 'completed', findings: 1, actions: 1 }]);
  });

  it('it stores the states of a graph', async () => {
    const { graphs } = (await locked.w.connect('ann', locked.settings('agent.ann'))).instance.ports;
    const name = { thread: 'talk', namespace: '', id: '1' };
    expect(await graphs.open('talk', 'review 1', 1)).toBe('open');
    expect(await graphs.put(name, { text: 'x', uses: ['a 1'], values: { 'a 1': '7' } }, 1)).toBe(true);
    expect(await graphs.write(name, [{ task: 'n', number: 0, text: 'y' }], 1)).toBe(true);
    expect(await graphs.find('talk', '')).toMatchObject({ values: { 'a 1': '7' }, writes: [{ text: 'y' }] });
    expect([await graphs.list('talk', { limit: 1 }), await graphs.threads(0, 1)]).toEqual([[name], ['talk']]);
    await graphs.delete('talk');
  });

  it('it emits chunks, and its client serves them and creates a stream token', async () => {
    const task = await client.submit('work', { emit: 'hello' });
    expect(await (await client.streamResponse(task, { tree: true })).text()).toMatch(/"hello".*"completed"/s);
    expect(await client.streamToken(task)).toMatch(/^mss_/);
  });

  it('it caches the answers of models, and reads the pause of their limit', async () => {
    const { answers, limits } = (await locked.w.connect('ann', locked.settings('agent.ann'))).instance.ports;
    await answers.put('call', 'answer', 60_000);
    await limits.pause('provider', 60_000);
    expect(await answers.get('call')).toBe('answer');
    expect((await limits.find('provider'))?.pausedMs).toBeGreaterThan(0);
  });

  it('it responds to requests, and takes tasks addressed to it', async () => {
    expect(await client.request('ann', 'review', {})).toBe('fine');
    expect(await client.result(await client.submit('work', {}, { assignedTo: 'ann' }))).toBe('task 1');
  });

  it('it dead-letters unreadable messages with a reason', async () => {
    const { bus } = locked.w.client.instance.ports;
    await bus.publish({ exchange: exchange('task'), routingKey: 'task.work.p2', body: Buffer.from('not JSON') });
    const letter = await eventually(
      () => bus.get(malformedQueue(p())),
      (delivery) => delivery !== undefined,
    );
    expect(letter!.message.headers).toMatchObject({
      'x-muster-error-code': 'MALFORMED',
      'x-muster-key': 'task.work.p2',
    });
    letter!.ack();
  });

  // The unmodified example program from docs/integrations/protocol.md.
  itUnless(missing('pika'))('a bus-only agent registers, runs tasks, retries, and responds to requests', async () => {
    const child = spawn('/usr/bin/python3', [AGENT_PY, 'bus', 'shout'], {
      env: { ...process.env, AMQP_URL: String(locked.settings('agent.bus').AMQP_URL), MUSTER_PREFIX: p() },
    });
    let said = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text: Buffer) => {
        said += text.toString();
      });
    const ended = new Promise((resolve) => child.once('close', resolve));
    await eventually(
      () => said,
      (text) => text.includes('ready'),
      { withinMs: 60_000 },
    );
    const retry = { base_ms: 100, max_attempts: 3 };
    const task = await client.submit('shout', { text: 'hello', failures: 1 }, { retry });
    expect(await client.result(task)).toEqual({ text: 'HELLO', by: 'bus' });
    expect(await client.request('bus', 'shout', { text: 'well' })).toEqual({ text: 'WELL', by: 'bus' });
    child.kill('SIGTERM');
    await ended;
    expect(said).not.toMatch(/Traceback/);
  });

  it('a manager responds through direct reply-to', async () => {
    const replyTo = 'amq.rabbitmq.reply-to';
    const replies: unknown[] = [];
    await tried('agent.bus', async (channel) => {
      await channel.consume(replyTo, (reply) => replies.push(JSON.parse(String(reply?.content))), { noAck: true });
      const body = Buffer.from(JSON.stringify({ type: 'agent.leave', agent_id: 'bus' }));
      channel.publish(exchange('result'), 'agent.leave', body, { replyTo, userId: `${p()}.agent.bus` });
      await eventually(() => replies.length, Boolean);
    });
    expect(replies).toEqual([{ status: 'accepted' }]);
  });

  it('tasks wait for their limit, and then run', async () => {
    await locked.w.client.limits.set('desk', { concurrency: 1 });
    const options = { limits: ['desk'], retry: { base_ms: 100, cap_ms: 200 } };
    const tasks = await Promise.all([1, 2, 3].map((n) => client.submit('work', { n, fail: n === 1 ? 1 : 0 }, options)));
    const results = await Promise.all(tasks.map((task) => client.result(task)));
    expect(results).toEqual(['task 2', 'task 1', 'task 1']);
  });

  it('agents and clients take locks, and wait for each other', async () => {
    const held = await client.locks.acquire('env:production');
    const task = await client.submit('work', { lock: 'env:production' });
    await eventually(
      () => client.locks.get('env:production'),
      (lock) => lock?.waiting === 1,
    );
    await held.release();
    expect(await client.result(task)).toBe('number');
  });

  it("the traces of an unnamed agent use its pool's service name", async () => {
    const collector = await JaegerCollector.start();
    const settings = {
      ...locked.settings('pool.web'),
      MUSTER_TRACES: 'jaeger',
      MUSTER_JAEGER_ENDPOINT: collector.jaegerEndpoint,
    };
    const page = capability('page').handle(() => 'served');
    try {
      const running = await defineAgent('web-traced', page).start({
        settings: { ...locked.w.settings, ...settings },
        signals: false,
      });
      await locked.w.client.result(await locked.w.client.submit('page', {})).finally(() => running.stop());
      expect(new Set(collector.jaegerSpans().map(({ service }) => service))).toEqual(new Set(['muster-web']));
    } finally {
      collector.stop();
    }
  });

  it('any number of agents in a pool share its user', async () => {
    const ids = ['web-7d9f8-x2x4z', 'web-7d9f8-k8s5t', 'web-9c4b2-0'];
    const work = { base_ms: 100, cap_ms: 200, max_attempts: 2 };
    const page = capability('page').handle((_, { agent, attempt, kind }) => {
      if (kind === 'task' && attempt === 1) throw new Error('the first attempt was to fail');
      return agent;
    });
    for (const id of ids) await locked.w.join(id, page, {}, locked.settings('pool.web'));
    for (const id of ids) {
      const task = await client.submit('page', {}, { assignedTo: id, retry: work });
      expect(await client.result(task)).toBe(id);
      expect(await client.request(id, 'page', {})).toBe(id);
    }
  });

  it('agents whose ids have a slash get tasks, requests and replies', async () => {
    const page = capability('page').handle((_, { agent }) => agent);
    const relay = capability('relay').handle((_, context) => context.client.request('web-eu/1', 'page', {}));
    await locked.w.join('web-eu/1', page, {}, locked.settings('pool.web'));
    await locked.w.join('ops/cy', relay, {}, locked.settings('agent.ops/cy'));
    expect(await client.result(await client.submit('relay', {}, { assignedTo: 'ops/cy' }))).toBe('web-eu/1');
    expect(await client.request('ops/cy', 'relay', {})).toBe('web-eu/1');
  });

  it('the program that deploy/ starts handles CLI commands alongside a manager', async () => {
    const as = (name: string): Record<string, string> => {
      const { user: MUSTER_USER, password: MUSTER_PASSWORD } = locked.login(name);
      const settings = Object.entries({ ...locked.settings(name), MUSTER_USER, MUSTER_PASSWORD });
      // URLs without a user.
      return Object.fromEntries(settings.map(([key, value]) => [key, String(value).replace(/\/\/.*@/, '//')]));
    };
    const agent = run(root, ['dist/cli/reference-agent.js', 'greeter', 'greeter-7d9f8-x2x4z'], as('pool.greeter'));
    await printed(agent, 'muster: ready');
    const asked = await muster(['submit', 'greet', '--input', '{"name": "Ann"}', '--wait'], as('manager'));
    expect(asked).toMatchObject({ code: 0, out: expect.stringContaining('Hello, Ann!') });
    agent.process.kill('SIGTERM');
    expect(await agent.ended).toBe(0);
  });

  it('it continues notifying dependents that exceed one batch', async () => {
    expect(await client.instance.ports.tasks.release(10)).toMatchObject({ outcome: 'settled' });
  });

  it('Redis denied none of these operations', async () => {
    const log = (await locked.w.redis.call('ACL', 'LOG')) as unknown[][];
    expect(log.filter((entry) => JSON.stringify(entry).includes(`${p()}.`))).toEqual([]);
  });

  it('operators work with their own user', async () => {
    const environment = { ...locked.environment, ...locked.settings('operator') } as Record<string, string>;
    for (const words of [
      ['task', 'list'],
      ['agent', 'list'],
      ['dlq', 'list'],
      ['queue', 'list'],
      ['doctor'],
      ['audit'],
    ]) {
      const { code, err } = await muster(words, environment);
      expect([words.join(' '), code === 0 || code === 1, err]).toEqual([words.join(' '), true, '']);
    }
    const replayed = await muster(['dlq', 'replay', '--all', '--capability', 'work'], environment);
    expect(replayed.out).toContain('1 dead letter redriven');
  });
});

/** The outcome of an operation on a channel: 'done', or the error code. */
async function tried(who: string, act: (channel: Channel, model: ChannelModel) => Promise<unknown>): Promise<unknown> {
  const model = await locked.amqp(who);
  const channel = await model.createConfirmChannel();
  let code: unknown;
  const closed = new Promise<'closed'>((resolve) =>
    channel.on('error', (error: { code?: unknown }) => {
      code = error.code;
      resolve('closed');
    }),
  );
  try {
    const done = (async () => {
      await act(channel, model);
      await channel.waitForConfirms();
    })();
    await Promise.race([done, closed.then(() => Promise.reject(new Error('closed')))]);
    return 'done';
  } catch (error) {
    return code ?? (error as { code?: unknown }).code ?? (error as Error).message;
  } finally {
    await model.close().catch(() => undefined);
  }
}
const publish =
  (name: string, key: string, options: Options.Publish = {}) =>
  async (channel: Channel) =>
    void channel.publish(name, key, Buffer.from('{}'), options);
/** Declares the mailbox that its process would have. */
const mailbox = async (channel: Channel, agent: string): Promise<string> =>
  (
    await channel.assertQueue(`${p()}.instance.${agent}-${randomBytes(3).toString('hex')}`, {
      exclusive: true,
      durable: false,
    })
  ).queue;

describe('outside its permissions', () => {
  const REFUSED = 403;

  it('the same operations succeed with sufficient permissions', async () => {
    expect(await tried('manager', publish(exchange('task'), 'task.work.p2'))).toBe('done');
    expect(await tried('agent.ann', publish(exchange('task'), 'task.work.p2'))).toBe('done');
    expect(await tried('agent.ann', async (channel) => void (await mailbox(channel, 'ann')))).toBe('done');
  });

  it.each<[string, string, () => (channel: Channel, model: ChannelModel) => Promise<unknown>, unknown?]>([
    [
      'says it is another',
      'agent.ann',
      () => publish(exchange('task'), 'task.work.p2', { userId: `${p()}.agent.bob` }),
      406,
    ],
    ['publishes what is no task among the tasks', 'agent.ann', () => publish(exchange('task'), 'run')],
    ['submits, where it may not', 'agent.cut', () => publish(exchange('task'), 'task.work.p2')],
    [
      'submits by the ladder, where it may not',
      'agent.cut',
      () => publish(`${p()}.delay.0`, `${'0.'.repeat(17)}1.task.work.p2`),
    ],
    ['submits as a report, being no bus-only agent', 'agent.ann', () => publish(exchange('result'), 'task.completed')],
    ['submits a run, being an agent', 'agent.ann', () => publish(exchange('submit'), 'run')],
    ['forges a dead letter', 'agent.ann', () => publish(exchange('dlx'), 'task.work.p2')],
    ['forges an event that is a task at its end', 'agent.ann', () => publish(exchange('event'), 'event.task.work.p2')],
    ['parks a message itself', 'agent.ann', () => publish(exchange('unrouted'), 'task.work.p2')],
    ['has the rescue do it', 'agent.ann', () => publish(exchange('rescue'), '')],
    ['reaches the default exchange', 'agent.ann', () => publish('', taskQueue(p(), 'other', 2))],
    ['reaches another exchange of the broker', 'agent.ann', () => publish('amq.topic', 'x')],
    ["reads another's inbox", 'agent.ann', () => (channel) => channel.get(inboxQueue(p(), 'bob'))],
    [
      "consumes another's inbox",
      'agent.ann',
      () => (channel) => channel.consume(inboxQueue(p(), 'bob'), () => undefined),
    ],
    [
      'takes tasks of a capability it does not offer',
      'agent.ann',
      () => (channel) => channel.get(taskQueue(p(), 'other', 2)),
    ],
    ['purges them', 'agent.ann', () => (channel) => channel.purgeQueue(taskQueue(p(), 'other', 2))],
    ['reads dead letters', 'agent.ann', () => (channel) => channel.get(deadLetterQueue(p(), 'work'))],
    ['reads what is malformed', 'agent.ann', () => (channel) => channel.get(malformedQueue(p()))],
    ['reads reports', 'agent.bus', () => (channel) => channel.get(`${p()}.result`)],
    ['reads runs', 'agent.ann', () => (channel) => channel.get(`${p()}.submit`)],
    ['declares a queue', 'agent.ann', () => (channel) => channel.assertQueue(`${p()}.task.mine.p0`)],
    ["declares another's mailbox", 'agent.ann', () => (channel) => channel.assertQueue(`${p()}.instance.bob-aaaaaa`)],
    ['declares an exchange', 'agent.ann', () => (channel) => channel.assertExchange(`${p()}.mine`, 'topic')],
    [
      'deletes a queue of its own capability',
      'agent.ann',
      () => (channel) => channel.deleteQueue(taskQueue(p(), 'work', 2)),
    ],
    ['deletes its inbox', 'agent.ann', () => (channel) => channel.deleteQueue(inboxQueue(p(), 'ann'))],
    ['deletes an exchange', 'agent.ann', () => (channel) => channel.deleteExchange(exchange('task'))],
    [
      "listens to another's requests",
      'agent.ann',
      () => async (channel) =>
        channel.bindQueue(await mailbox(channel, 'ann'), exchange('request'), 'request.bob-aaaaaa'),
    ],
    [
      "listens to another's requests by its name alone",
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('request'), 'bob-aaaaaa'),
    ],
    [
      'listens to all requests',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('request'), '#'),
    ],
    [
      "listens to another's replies",
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('reply'), 'reply.bob-aaaaaa'),
    ],
    [
      "listens to another's replies by its name alone",
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('reply'), 'bob-aaaaaa'),
    ],
    [
      'listens to all replies of one word',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('reply'), '*'),
    ],
    [
      'listens to all replies',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('reply'), '#'),
    ],
    [
      "has another's addressed tasks copied",
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('agent'), 'bob'),
    ],
    [
      'has all tasks copied',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('task'), '#'),
    ],
    [
      'has all dead letters copied',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('dlx'), '#'),
    ],
    [
      'listen to events without a grant',
      'agent.ann',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'ann'), exchange('event'), 'event.task.*'),
    ],
    [
      'has all reports copied',
      'agent.bus',
      () => async (channel) => channel.bindQueue(await mailbox(channel, 'bus'), exchange('result'), '#'),
    ],
    [
      'binds its inbox to more',
      'agent.ann',
      () => (channel) => channel.bindQueue(inboxQueue(p(), 'ann'), exchange('event'), 'event.#'),
    ],
    [
      'takes its queue out of the tasks',
      'agent.ann',
      () => (channel) => channel.unbindQueue(taskQueue(p(), 'work', 2), exchange('task'), 'task.work.p2'),
    ],
    [
      'has broadcasts made tasks',
      'agent.cut',
      () => (channel) => channel.bindExchange(exchange('task'), exchange('broadcast'), ''),
    ],
    [
      'has requests made tasks',
      'agent.cut',
      () => (channel) => channel.bindExchange(exchange('task'), exchange('request'), '#'),
    ],
    ["reads the inbox of another pool's agent", 'pool.web', () => (channel) => channel.get(inboxQueue(p(), 'shop-1'))],
    ["takes another pool's tasks", 'pool.web', () => (channel) => channel.get(taskQueue(p(), 'sell', 2))],
    [
      "declares the mailbox of another pool's agent",
      'pool.web',
      () => (channel) => channel.assertQueue(`${p()}.instance.shop-1-aaaaaa`),
    ],
    [
      "listens to what another pool's agent is asked",
      'pool.web',
      () => async (channel) =>
        channel.bindQueue(await mailbox(channel, 'web-1'), exchange('request'), 'request.shop-1-aaaaaa'),
    ],
    [
      "listens to what another pool's agent is answered",
      'pool.web',
      () => async (channel) =>
        channel.bindQueue(await mailbox(channel, 'web-1'), exchange('reply'), 'reply.shop-1-aaaaaa'),
    ],
    [
      'says it is another pool',
      'pool.web',
      () => publish(exchange('reply'), 'reply.x', { userId: `${p()}.pool.shop` }),
      406,
    ],
    ["reports another pool's results", 'pool.web', () => publish(exchange('result'), 'task.completed')],
  ])('denies a user that %s', async (_, who, act, code = REFUSED) => {
    expect(await tried(who, act())).toBe(code);
  });

  it('RabbitMQ 4.0.3 and later deny a second routing key in a header, and older versions allow it', async () => {
    const { bus } = locked.w.client.instance.ports;
    const depth = async () => (await bus.inspect(taskQueue(p(), 'other', 1)))?.messages ?? 0;
    await locked.w.join(
      'bob',
      capability('other').handle(() => 'x'),
      { fetchMode: 'pull' },
      locked.settings('agent.bob'),
    );
    const model = await locked.amqp('agent.cut');
    const version = String(
      (model.connection as unknown as { serverProperties: { version: string } }).serverProperties.version,
    );
    const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
    const isMended = major * 10_000 + minor * 100 + patch >= 40_003;
    const said = await tried(
      'agent.cut',
      publish(exchange('reply'), 'reply.nobody', { CC: ['reply.somebody'] } as never),
    );
    expect(said).toBe('done');
    const by = await tried(
      'agent.cut',
      publish(exchange('event'), 'event.build.done', { CC: ['event.task.work.p2'] } as never),
    );
    expect([isMended, by]).toEqual([isMended, isMended ? REFUSED : 'done']);
    expect(await depth()).toBe(0);
  });

  it("rejects a report sent under another agent's name or under no name", async () => {
    const { bus } = locked.w.client.instance.ports;
    /** Earlier attempts left their own dead letters. */
    const nextRefused = async () => {
      const letter = await bus.get(malformedQueue(p()));
      letter?.ack();
      return letter?.message.headers['x-muster-error-code'] === 'FORBIDDEN' ? letter.message.headers : undefined;
    };
    const task = await client.submit('nobody', {});
    const report = (agent: string) =>
      Buffer.from(JSON.stringify({ type: 'task.completed', task_id: task.id, agent_id: agent, output: 'forged' }));
    const say = (agent: string, options: Options.Publish) => async (channel: Channel) =>
      void channel.publish(exchange('result'), 'task.completed', report(agent), options);
    const user = { userId: `${p()}.agent.bus` };
    expect(await tried('agent.bus', say('ann', user))).toBe('done');
    expect(await tried('agent.bus', say('bus', {}))).toBe('done');
    // A pool of bus-only agents may report, but only as its own agents.
    const desk = { userId: `${p()}.pool.desk` };
    expect(await tried('pool.desk', say('shop-1', desk))).toBe('done');
    // They used separate connections, so they may arrive in any order.
    const forged = ['ann', 'bus', 'shop-1'];
    const named: string[] = [];
    for (const _ of forged) {
      const letter = await eventually(nextRefused, (headers) => headers !== undefined);
      named.push(/agent '([^']+)'/.exec(String(letter!['x-muster-error-message']))?.[1] ?? '');
    }
    expect(named.sort()).toEqual(forged);
    expect((await client.task(task.id))?.status).not.toBe('completed');
    // The same report is accepted under its own name, so the rejections were about identity.
    expect(await tried('pool.desk', say('desk-1', desk))).toBe('done');
    await eventually(
      () => client.task(task.id),
      (seen) => seen?.status === 'completed' && seen.agent === 'bus:desk-1',
    );
  });

  it.each([
    ['agent.bob', 'ann'],
    ['pool.web', 'shop-1'],
  ])('%s cannot respond as %s', async (who, forged) => {
    const { instance } = client;
    const response = {
      event_type: 'agent_response',
      event_id: 'e1',
      request_id: 'r1',
      source_agent: forged,
      target_agent: instance.id,
      status: 'success',
      result: 'forged',
      duration_ms: 1,
      created_at: new Date().toISOString(),
    };
    const send = async (channel: Channel) =>
      void channel.publish(exchange('reply'), instance.id, Buffer.from(JSON.stringify(response)), {
        type: 'agent_response',
        userId: `${p()}.${who}`,
      });
    expect(await tried(who, send)).toBe('done');
    await locked.w.until('message.malformed', ({ problem }) =>
      problem.includes(`To answer as agent '${forged}' is not allowed`),
    );
  });

  it('an agent can neither send nor read the assigned tasks of another', async () => {
    const other = capability('other').handle(() => 'done');
    const bob = await locked.w.join('bob', other, {}, locked.settings('agent.bob'));
    await locked.w.assigns('bob', 'other');
    const channel = keysFor(p()).assignedChannel(bob.instance.id);
    const ann = new Redis(String(locked.settings('agent.ann').REDIS_URL));
    try {
      await expect(ann.publish(channel, '[]')).rejects.toThrow('NOPERM');
      await expect(ann.subscribe(channel)).rejects.toThrow('NOPERM');
    } finally {
      ann.disconnect();
    }
    const task = await client.submit('other');
    expect(await client.result(task)).toBe('done');
    await locked.w.until('task.dispatched', { task: task.id, routing_key: bob.instance.id });
    await bob.stop();
  });

  it('an agent that may not submit can still take the tasks of a pack that release 0.6.0 has left', async () => {
    const lone = capability('lone').handle(() => 'done');
    await (await locked.w.join('cut', lone, {}, locked.settings('agent.cut'))).stop();
    const publisher = await locked.w.connect('client', locked.settings('publisher'));
    const run = await publisher.run({ tasks: [{ capability: 'lone' }, { capability: 'lone' }] });
    await packQueued(locked.w.client, taskQueue(p(), 'lone', 2), 2);
    const cut = await locked.w.connect('cut', locked.settings('agent.cut'));
    const take = () =>
      eventually(
        () => cut.instance.taskQueues.get(taskQueue(p(), 'lone', 2)),
        (got) => got !== undefined,
      );
    const again = [await take(), await take()];
    expect(again.map((task) => task!.message.messageId).sort()).toEqual([...run.tasks].sort());
    expect(again.map((task) => task!.message.redelivered)).toEqual([false, false]);
    await cut.close();
  });

  describe('in Redis', () => {
    let redis: Redis;
    beforeAll(() => {
      redis = new Redis(String(locked.settings('agent.ann').REDIS_URL), { maxRetriesPerRequest: 1 });
    });
    afterAll(() => redis.disconnect());

    it.each([
      ['FLUSHALL'],
      ['FLUSHDB'],
      ['KEYS', '*'],
      ['SCAN', '0'],
      ['CONFIG', 'GET', '*'],
      ['DEBUG', 'SLEEP', '0'],
      ['ACL', 'LIST'],
      ['SCRIPT', 'FLUSH'],
      ['MONITOR'],
      ['SHUTDOWN'],
      ['REPLICAOF', 'NO', 'ONE'],
      ['CLIENT', 'KILL', 'ID', '1'],
      ['SET', 'elsewhere', '1'],
      ['GET', 'elsewhere'],
      ['SUBSCRIBE', 'elsewhere'],
      ['EVAL', "return redis.call('FLUSHALL')", '0'],
      ['EVAL', "return redis.call('GET', 'elsewhere')", '0'],
    ])('is denied %s %s', async (...command) => {
      await expect(redis.call(...(command as [string, ...string[]]))).rejects.toThrow(
        /NOPERM|can't (run|access)|no permissions|DEBUG command not allowed/i,
      );
    });

    it('is denied the journal, API keys, and holding a task under another name', async () => {
      const keys = keysFor(p());
      for (const key of [keys.journal, keys.accessKeys, keys.letter]) {
        await expect(redis.call('DEL', key)).rejects.toThrow(/NOPERM/);
        await expect(redis.call('EVAL', `return redis.call('DEL', '${key}')`, '0')).rejects.toThrow(
          /can't access|No permissions to access/,
        );
      }
      await expect(redis.sadd(keys.held('bob-aaaaaa'), 'x')).rejects.toThrow(/NOPERM/);
      await expect(redis.sadd(keys.held('ann-admin-aaaaaa'), 'x')).rejects.toThrow(/NOPERM/);
      expect(await redis.sadd(keys.held('ann-aaaaaa'), 'x')).toBe(1);
      await redis.srem(keys.held('ann-aaaaaa'), 'x');
    });

    it("is denied holding a task under another pool's name", async () => {
      const keys = keysFor(p());
      const pooled = new Redis(String(locked.settings('pool.web').REDIS_URL), { maxRetriesPerRequest: 1 });
      try {
        await expect(pooled.sadd(keys.held('shop-1-aaaaaa'), 'x')).rejects.toThrow(/NOPERM/);
        expect(await pooled.sadd(keys.held('web-1-aaaaaa'), 'x')).toBe(1);
        await pooled.srem(keys.held('web-1-aaaaaa'), 'x');
      } finally {
        pooled.disconnect();
      }
    });
  });
});

it('the generated files agree: definitions, a script, and an ACL file without passwords', async () => {
  const { code, out } = await muster([...locked.render('--format', 'definitions')], locked.environment);
  expect(code).toBe(0);
  const made = JSON.parse(out) as { users: { name: string }[]; exchanges: { name: string }[] };
  expect(made.users.map(({ name }) => name)).toContain(`${p()}.agent.ann`);
  expect(made.exchanges.map(({ name }) => name)).toContain(`${p()}.delay.0`);
  const { password } = locked.login('agent.ann');
  for (const format of ['definitions', 'script', 'redis']) {
    const printed = await muster([...locked.render('--format', format)], locked.environment);
    expect([format, printed.out.includes(password)]).toEqual([format, false]);
    expect((await muster([...locked.render('--format', format)], locked.environment)).out).toBe(printed.out);
  }
});
