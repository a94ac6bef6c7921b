// Records what a fleet leaves in Redis and RabbitMQ when all its processes are killed: tasks in every state, runs, dead
// letters, schedules, limits, breakers, API keys, the journal and the event feed. record.cjs runs this file in a
// checkout of the release; it prints a TaskRecording. The keys `reviving` and `releasing` are missing: they exist only
// briefly, for a task with more than 250 dependents.

import { keysFor } from '../../src/app/catalog.js';
import type { Topology } from '../../src/base/bus/port.js';
import { systemClock, systemNames } from '../../src/base/time/clock.js';
import { ApiKeys } from '../../src/core/access/api-keys.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { openBreaker } from '../../src/core/policies/breakers/manage.js';
import { prepareTask } from '../../src/core/queue/submit/prepare.js';
import { setDraining } from '../../src/core/registry/manage.js';
import { setPaused } from '../../src/core/tasks/views/queues.js';
import { capability } from '../../src/core/worker/capability.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../support/eventually.js';
import { HttpAgent } from '../support/http-agent.js';
import { type Spawned, step, type World } from '../support/world.js';
import { emptyWorld, messagesIn, takeSnapshot, topologyOf } from './snapshot.js';

/** Longer than the recording takes. */
const FOR_EVER_MS = 600_000;
/** `eve` is an HTTP agent. */
const CAN = { ann: ['work', 'held'], bob: ['queued'], dan: ['mended'], eve: ['polled'] };
const ONCE = { max_attempts: 1 };
const TRACEPARENT = `00-${'a1'.repeat(16)}-${'b2'.repeat(8)}-01`;

interface Noted {
  readonly name: string;
  readonly id: string;
  readonly becomes: string;
  readonly say?: unknown;
}

class Recorder {
  readonly #w: World;
  readonly #tasks: Noted[] = [];
  /** Of the durable subscription. */
  readonly #subscribed: Topology[] = [];

  constructor(w: World) {
    this.#w = w;
  }

  #note(name: string, id: string, becomes = 'completed', say?: unknown): string {
    this.#tasks.push({ name, id, becomes, ...(say === undefined ? {} : { say }) });
    return id;
  }

  /** A task whose handler returns its name. */
  async #submit(
    name: string,
    capability: string,
    options: Parameters<World['client']['submit']>[2] = {},
    does: object = {},
    becomes = 'completed',
  ): Promise<string> {
    const { id } = await this.#w.client.submit(capability, step({ ...does, say: name }), options);
    return this.#note(name, id, becomes, becomes === 'completed' ? name : undefined);
  }

  async record(): Promise<object> {
    const w = this.#w;
    const manager = await w.spawnManager();
    const bob = await w.spawnAgent('bob', { can: CAN.bob });
    // Before its agent starts, since a running agent would learn of it only after a delay.
    await setPaused(w.client.instance, 'held', true);
    const ann = await w.spawnAgent('ann', { can: CAN.ann, options: { concurrency: 2 } });
    const dan = await w.spawnAgent('dan', { can: CAN.dan });
    await this.#ended();
    await this.#failed();
    await this.#letters();
    await bob.stop();
    await this.#waiting();
    await this.#atLimitsOfRate();
    await this.#schedules();
    await this.#uniqueForAnHour();
    await this.#effectDone();
    await openBreaker(w.client.instance, 'payments', { by: 'recorder', reason: 'they move', forMs: FOR_EVER_MS });
    const api = await w.spawnApi();
    await this.#subscription();
    await this.#strangeEvents();
    await this.#overHttp(api.url);
    const apiKey = await this.#keys();
    await this.#retrying();
    await manager.kill();
    await api.kill();
    await this.#withNoManager();
    await this.#endedUnannounced();
    await this.#watched('half-done.third');
    await this.#running();
    await ann.kill();
    await this.#sentTo(dan);
    return { apiKey, ...(await this.#written()) };
  }

  async #ended(): Promise<void> {
    const { client } = this.#w;
    await client.result(await this.#submit('done before', 'work'));
    const cancelled = await this.#submit('cancelled before', 'parked', {}, {}, 'cancelled');
    await client.cancel(cancelled);
  }

  async #failed(): Promise<void> {
    const { client } = this.#w;
    const dead = await this.#submit('dead, to be replayed', 'work', { retry: ONCE }, { failBefore: 2 });
    const run = await client.run({
      id: 'half-dead',
      tasks: [
        { key: 'dies', capability: 'work', parameters: step({ failBefore: 2, say: 'dies' }) as never, retry: ONCE },
        { key: 'falls', capability: 'work', parameters: step({ say: 'falls' }) as never, after: ['dies'] },
        {
          key: 'skipped',
          capability: 'queued',
          parameters: step({ say: 'skipped' }) as never,
          after: [{ task: 'falls', on_failure: 'skip' }],
        },
      ],
    });
    for (const id of run.tasks) this.#note(id, id, 'completed', id.split('.')[1]);
    for (const task of [dead, 'half-dead.dies']) await this.#w.until('letter.kept', { letter: `${task}:1` });
  }

  /** One redriven, one discarded and one edited dead letter, and an unreadable message. */
  async #letters(): Promise<void> {
    const { client, prefix } = this.#w;
    const dies = (name: string, becomes?: string) =>
      this.#submit(name, 'mended', { retry: ONCE }, { failBefore: 2 }, becomes);
    const replayed = await dies('dead and replayed');
    const discarded = await dies('dead, its letter discarded', 'dead');
    const { id: edited } = await client.submit('mended', step({ fail: true }), { retry: ONCE });
    this.#note('dead, its letter edited', edited, 'completed', 'as it was edited');
    for (const task of [replayed, discarded, edited]) await this.#w.until('letter.kept', { letter: `${task}:1` });
    const desk = await DeadLetters.of(client.instance, 'recorder');
    await desk.replay({ filter: { task: replayed } });
    await client.result(replayed);
    await desk.discard({ task: discarded }, 'not needed');
    await desk.edit(await desk.show(`${edited}:1`), step({ say: 'as it was edited' }));

    const channel = await (await this.#w.amqp()).createConfirmChannel();
    channel.publish(`${prefix}.task`, 'task.mended.p2', Buffer.from('no JSON'), { persistent: true });
    await channel.waitForConfirms();
    await channel.close();
    await eventually(
      () => desk.select({ unreadable: true }),
      (letters) => letters.length === 1,
    );
  }

  async #waiting(): Promise<void> {
    const { client } = this.#w;
    for (const priority of ['P0', 'P1', 'P2', 'P3'] as const)
      await this.#submit(`queued ${priority}`, 'queued', { priority });
    await this.#submit('in an inbox', 'queued', { assignedTo: 'bob' });
    await this.#submit('parked', 'parked');
    await this.#submit('of a paused queue', 'held');
    await this.#submit('waits for approval', 'work', { requiresApproval: true, unique: { key: 'only one' } });
    await this.#submit('scheduled soon', 'work', { notBefore: new Date(Date.now() + 12_000) });
    await this.#submit('scheduled for later', 'work', { notBefore: new Date(Date.now() + 3_600_000) }, {}, 'scheduled');
    const late = { deadlineAt: new Date(Date.now() + 12_000), requiresApproval: true };
    await this.#submit('past its deadline soon', 'parked', late, {}, 'dead');
    await client.schedules.add({ name: 'tick', every_ms: 20_000, task: { capability: 'work' } });
    const run = await client.run({
      id: 'half-done',
      labels: { workflow_type: 'release' },
      tasks: [
        { key: 'first', capability: 'work', parameters: step({ say: 'first' }) as never },
        { key: 'second', capability: 'queued', parameters: step({ say: 'second' }) as never, after: ['first'] },
        { key: 'third', capability: 'work', parameters: step({ say: 'third' }) as never, after: ['second'] },
      ],
    });
    for (const id of run.tasks) this.#note(id, id, 'completed', id.split('.')[1]);
    await client.result(run.tasks[0]!);
  }

  /** The first task takes the token of this ten-second window. */
  async #atLimitsOfRate(): Promise<void> {
    await this.#w.client.limits.set('slow', { rate: '1/10s' });
    await this.#submit('of a limited rate', 'parked', { limits: ['slow'] });
    await this.#submit('waits for a token', 'parked', { limits: ['slow'] });
  }

  /** Beside `tick`, which fires. */
  async #schedules(): Promise<void> {
    const { schedules } = this.#w.client;
    const rules = { overlap: 'queue', catch_up: 'all', catch_up_limit: 3, jitter_ms: 1000 } as const;
    const task = { capability: 'work', parameters: step({ say: 'nightly' }) as never, priority: 'low' } as const;
    await schedules.add({ name: 'nightly', cron: '0 3 * * *', time_zone: 'Europe/Vienna', task, ...rules });
    await schedules.pause('nightly');
  }

  /** Held for an hour, though its task ended. */
  async #uniqueForAnHour(): Promise<void> {
    const unique = { key: 'once an hour', for: 3600 };
    await this.#w.client.result(await this.#submit('holds its key for an hour', 'work', { unique }));
  }

  /** A handler that ran a once() effect and then failed. */
  async #effectDone(): Promise<void> {
    const mail = capability('mail').handle(async (_, context) => {
      await context.once('sent', () => 'sent by the first attempt');
      throw new Error('After it was sent.');
    });
    const fay = await this.#w.join('fay', mail);
    const retry = { max_attempts: 3, base_ms: 15_000, cap_ms: 15_000 };
    const { id } = await this.#w.client.submit('mail', {}, { retry });
    this.#note('did its effect, and failed', id, 'completed', 'sent by the first attempt');
    await this.#w.until('task.retrying', { task: id });
    await fay.stop();
  }

  /** A durable subscription, and the events that arrived while its subscriber was down. */
  async #subscription(): Promise<void> {
    const { client } = this.#w;
    const { bus } = client.instance.ports;
    const declare = bus.declare.bind(bus);
    bus.declare = (part) => {
      this.#subscribed.push(part);
      return declare(part);
    };
    const heard = await client.subscribe('build.*', () => undefined, { durable: 'ci' });
    bus.declare = declare;
    await heard.cancel();
    await client.publish('build.finished', { build: 17 });
  }

  /** In the feed: a source with a gap in its events, and an event without a sequence number. */
  async #strangeEvents(): Promise<void> {
    const { prefix, redis } = this.#w;
    const channel = await (await this.#w.amqp()).createConfirmChannel();
    const announce = (event: string, headers: object): void => {
      const body = { event, at: new Date().toISOString(), source: 'old-aaaaaa' };
      channel.publish(`${prefix}.event`, `event.${event}`, Buffer.from(JSON.stringify(body)), { headers });
    };
    announce('machine.started', { 'x-muster-number': 1 });
    announce('machine.stopped', { 'x-muster-number': 4 });
    announce('machine.sold', {});
    await channel.waitForConfirms();
    await channel.close();
    await eventually(
      () => redis.exists(keysFor(prefix).feedSeen),
      (there) => there === 1,
    );
  }

  /** A program that waits for a task, and dies. */
  async #watched(task: string): Promise<void> {
    const { client, redis, prefix } = this.#w;
    const stopped = new AbortController();
    const waiting = client.outcome(task, stopped.signal).catch(() => undefined);
    await eventually(
      () => redis.exists(keysFor(prefix).watchers(task)),
      (there) => there === 1,
    );
    stopped.abort();
    await waiting;
  }

  /** Its end has not been announced yet. */
  async #endedUnannounced(): Promise<void> {
    const { client } = this.#w;
    const run = await client.run({ id: 'ended-alone', tasks: [{ capability: 'parked' }, { capability: 'parked' }] });
    for (const id of run.tasks) this.#note(id, id, 'cancelled');
    await client.cancelRun(run.id);
  }

  /** A draining HTTP agent with a running task. */
  async #overHttp(url: string): Promise<void> {
    const { client } = this.#w;
    const eve = new HttpAgent(url, 'eve');
    await eve.register(CAN.eve, { tags: ['remote'], metadata: { team: 'web' } });
    await this.#submit('running, over HTTP', 'polled');
    const held = await eve.one();
    await eve.say('progress', held, { fraction: 0.5, note: 'half' });
    await setDraining(client.instance, 'eve', true);
    await client.instance.ports.agents.setHealth('eve', 'degraded');
  }

  /** Backoff is random, so with this many retries some outlast the recording. */
  async #retrying(): Promise<void> {
    const retry = { max_attempts: 3, base_ms: 15_000, cap_ms: 15_000 };
    for (let n = 1; n <= 4; n++) {
      const ladder = await this.#submit(`retrying ${n}`, 'work', { retry }, { failFirst: true });
      const timer = await this.#submit(
        `retrying by load ${n}`,
        'work',
        { retry, route: 'least-connections' },
        { failFirst: true },
      );
      for (const task of [ladder, timer]) await this.#w.until('task.retrying', { task });
    }
  }

  /** One active key, one rotated key and one revoked key. */
  async #keys(): Promise<string> {
    const { client, redis, prefix } = this.#w;
    const { journal } = client.instance.ports;
    const store = new RedisKeyStore(redis, keysFor(prefix));
    const desk = new ApiKeys({ store, journal, clock: systemClock, names: systemNames, actor: 'recorder' });
    const bound = { role: 'agent', agent: 'eve', capabilities: ['polled'], expiresInMs: FOR_EVER_MS } as const;
    const { record: rotated } = await desk.create({ ...bound, label: 'of an agent' });
    await desk.rotate(rotated.id, FOR_EVER_MS);
    const { record: revoked } = await desk.create({ role: 'viewer', label: 'revoked' });
    await desk.revoke(revoked.id, 'it leaked');
    return (await desk.create({ role: 'operator', label: 'of a recording' })).key;
  }

  async #withNoManager(): Promise<void> {
    const w = this.#w;
    const unburied = await this.#submit('dead, its letter not written', 'work', { retry: ONCE }, { failBefore: 2 });
    await w.until('task.dead', { task: unburied });
    const { ports, config, policies } = w.client.instance;
    const id = this.#note('stored, never published', 'stored-only', 'completed', 'stored, never published');
    const spec = { capability: 'work', parameters: step({ say: 'stored, never published' }) as never };
    const limits = { maxPayload: config.MUSTER_MAX_PAYLOAD };
    const context = { owner: '', traceparent: TRACEPARENT, root: id, hops: 0 };
    await ports.tasks.submit(prepareTask(id, spec, TRACEPARENT, limits, policies), context as never, '');
    await this.#strangers();
  }

  /** Unread messages from bus-only programs. */
  async #strangers(): Promise<void> {
    const { prefix } = this.#w;
    const channel = await (await this.#w.amqp()).createConfirmChannel();
    const send = (exchange: string, key: string, body: object, properties = {}) =>
      channel.publish(`${prefix}.${exchange}`, key, Buffer.from(JSON.stringify(body)), {
        persistent: true,
        ...properties,
      });
    const task = (say: string) => ({ capability: 'queued', parameters: { say } });
    const stranger = (say: string, id: string) => this.#note(say, id, 'completed', say);
    send('task', 'task.queued.p2', task('by a stranger'), { messageId: stranger('by a stranger', 'strange-1') });
    const event = { specversion: '1.0', id: stranger('as a CloudEvent', 'strange-2'), source: '/x', type: 'x' };
    send(
      'task',
      'task.queued.p2',
      { ...event, data: task('as a CloudEvent') },
      { contentType: 'application/cloudevents+json' },
    );
    stranger('by muster.submit', 'strange-run.only');
    send('submit', 'run', { id: 'strange-run', tasks: [{ key: 'only', ...task('by muster.submit') }] });
    const agent = { agent_id: 'pika', agent_name: 'Pika', capabilities: [{ name: 'glue' }] };
    send('result', 'agent.register', { type: 'agent.register', agent }, { type: 'agent.register' });
    await channel.waitForConfirms();
    await channel.close();
  }

  async #running(): Promise<void> {
    const { client } = this.#w;
    await client.limits.set('gpu', { concurrency: 1 });
    const long = { firstMs: FOR_EVER_MS };
    const held = await this.#submit('running, in a limit', 'work', { limits: ['gpu'], tenant: 'acme' }, long);
    const running = await this.#submit('running', 'work', {}, long);
    for (const task of [held, running]) await this.#w.until('task.started', { task });
    await this.#submit('waits at a limit', 'work', { limits: ['gpu'], tenant: 'acme' });
    await this.#submit('waits at a limit too', 'work', { limits: ['gpu'], tenant: 'bits' });
  }

  /** Routed to the least loaded agent, which dies before it takes the task. */
  async #sentTo(dan: Spawned): Promise<void> {
    dan.signal('SIGSTOP');
    const sent = await this.#submit('sent to an agent that died', 'mended', { route: 'least-connections' });
    // The confirm is stored a moment after the event.
    await eventually(
      () => this.#w.client.task(sent),
      (task) => task?.status === 'dispatched',
    );
    await dan.kill();
  }

  // ------------------------------------------------------------ the snapshot

  async #written(): Promise<object> {
    const w = this.#w;
    const topology = [...(await topologyOf(w)), ...this.#subscribed];
    // RabbitMQ moves it from the inbox of the killed agent to the rescue queue.
    const { id } = this.#tasks.find(({ name }) => name === 'sent to an agent that died')!;
    await eventually(
      () => messagesIn(w, topology),
      (messages) => messages.some(({ properties }) => properties.messageId === id),
    );
    const tasks = [];
    for (const task of this.#tasks) {
      const { status = 'not stored' } = (await w.client.task(task.id)) ?? {};
      tasks.push({ ...task, was: status });
    }
    return { tasks, ...(await takeSnapshot(w, topology)) };
  }
}

async function main(): Promise<void> {
  const w = await emptyWorld();
  try {
    process.stdout.write(JSON.stringify(await new Recorder(w).record()));
  } finally {
    await w.close();
  }
}

void main();
