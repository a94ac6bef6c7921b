// `muster audit` on real Redis and RabbitMQ: it detects and repairs injected drift, never reports work in progress as
// drift, and republishes lost messages.

import { configOf } from '../../../../src/app/client/connect.js';
import { Instance } from '../../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { deadLetterQueue, lettersQueue } from '../../../../src/base/bus/topology.js';
import type { Clock } from '../../../../src/base/time/clock.js';
import { TASK } from '../../../../src/core/policies/keys.js';
import { capability } from '../../../../src/core/worker/capability.js';
import type { AuditOptions, AuditReport } from '../../../../src/modules/views/audit/audit.js';
import { RedisAuditStore } from '../../../../src/modules/views/audit/redis-store.js';
import { RULES } from '../../../../src/modules/views/audit/rules/invariants.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { eventually } from '../../../support/eventually.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { PLANTED, SUBJECTS, stagePlanted } from '../../../support/planted.js';
import { aContext, aTask, Stage, type TaskStoreWorld } from '../../../support/task-stage.js';
import { type Spawned, step, type World, world } from '../../../support/world.js';

jest.setTimeout(240_000);

describe('drift in Redis', () => {
  let live: LiveTasks;
  let instance: Instance;

  beforeEach(async () => {
    live = await liveTasks();
    const now = () => live.clock.now();
    await live.register('ann-1');
    const world = { store: live.store, now } as Partial<TaskStoreWorld> as TaskStoreWorld;
    await stagePlanted(new Stage(world), live.limits);
    // Nothing else is running, so no delay is needed between two checks.
    const clock: Clock = {
      now,
      monotonic: () => performance.now(),
      after(_, callback) {
        const timer = setImmediate(callback);
        return () => clearImmediate(timer);
      },
    };
    const audits = new RedisAuditStore(live.redis, live.keys, { now });
    const ports = { ...portsOf(new MemoryWorld({ clock })), tasks: live.store, audits, clock };
    instance = await Instance.open(ports, configOf({ memory: true }), 'auditor');
  });
  afterEach(async () => {
    await instance.close();
    await instance.ports.close();
    await live.close();
  });
  const look = (repair = false): Promise<AuditReport> => audit(instance, { queues: false, repair });

  it('is not reported before it is injected', async () => {
    const report = await look();
    expect(report.findings).toEqual([]);
    expect(report).toMatchObject({ conserved: true, drift: 0, tasks: 21, runs: 3, unsettled: 0 });
    expect(report.states).toEqual({
      blocked: 4,
      scheduled: 1,
      limited: 1,
      ready: 4,
      dispatched: 2,
      running: 3,
      retrying: 1,
      completed: 5,
    });
  });

  it.each(PLANTED.map((planted) => [planted.what, planted] as const))(
    'detects %s and repairs it where safe',
    async (_, { rule, subject, redis, mended }) => {
      await redis(live.redis, live.keys);
      const about = { rule, subject, harm: RULES[rule].harm };
      const found = await look();
      expect(found.findings).toContainEqual(expect.objectContaining(about));
      expect(found.conserved).toBe(false);
      const repaired = await look(true);
      expect(repaired.findings).toContainEqual(expect.objectContaining(mended ? { ...about, mended } : about));
      const { findings } = await look();
      if (mended) expect(findings).toEqual([]);
      else expect(findings).toContainEqual(expect.objectContaining({ ...about, next: expect.any(String) }));
    },
  );

  it('leaves a task with its agent if the agent regains its lease before the repair', async () => {
    await live.redis.zrem(live.keys.instances, 'ann-1');
    const tasks = new Proxy(live.store, {
      get(store, name) {
        const value = store[name as keyof typeof store] as unknown;
        if (name !== 'rescue') return typeof value === 'function' ? value.bind(store) : value;
        return async (...args: Parameters<typeof store.rescue>) => {
          await live.register('ann-1');
          return store.rescue(...args);
        };
      },
    });
    const ports = { ...instance.ports, tasks };
    const auditor = await Instance.open(ports, configOf({ memory: true }), 'auditor');
    const { findings } = await audit(auditor, { queues: false, repair: true });
    await auditor.close();
    expect(findings).toMatchObject([
      { rule: 'lease', mended: true },
      { rule: 'lease', mended: true },
      { rule: 'lease', mended: true },
    ]);
    expect((await look()).states).toMatchObject({ running: 3 });
  });

  it('reports a task of a bus-only agent without a lease once redelivery is due, and spares tasks started later', async () => {
    // As release 0.6.0 recorded the start of an agent that did not ask.
    const begin = async (id: string) => {
      await live.store.claim({ id, holder: 'bus:cat', redelivered: false });
      await live.redis.zrem(live.keys.instances, 'bus:cat');
    };
    await begin(SUBJECTS.ready);
    live.clock.advance(30 * 60_000);
    await begin(SUBJECTS.confirmed);
    expect((await look()).findings).toEqual([]);
    live.clock.advance(61_000);
    const { findings } = await look(true);
    expect(findings).toMatchObject([{ rule: 'lease', subject: SUBJECTS.ready, mended: true }]);
    expect(await live.store.find(SUBJECTS.ready)).toMatchObject({ attempt: 1, failed_attempts: 0 });
    expect(await live.store.held('bus:cat')).toEqual([SUBJECTS.confirmed]);
    expect((await look()).findings).toEqual([]);
  });

  it('is detected and repaired in lock wait queues', async () => {
    const locks = ['db:orders', 'db:stock'];
    for (const id of ['first', 'lost', 'left'])
      await live.store.submit(aTask(id, { locks }), aContext({ root: id }), 'd');
    expect((await look()).findings).toEqual([]);
    await live.redis.zrem(live.keys.lockLine('db:stock'), 'lost#2');
    await live.redis.hset(live.keys.task('left'), TASK.state.stored, 'suspended');
    await live.redis.zadd(live.keys.suspended, live.clock.now(), 'left');
    const { findings } = await look(true);
    expect(findings.map(({ rule, subject, mended }) => `${rule} ${subject} ${mended}`).sort()).toEqual([
      'elsewhere left true',
      'home lost true',
    ]);
    expect((await look()).findings).toEqual([]);
    expect((await live.locks.find('db:stock'))!.line.map(({ task }) => task)).toEqual(['lost']);
  });

  it('is detected when a task with a thousand dependents loses some of them', async () => {
    const keys = Array.from({ length: 1000 }, (_, i) => `k${i}`);
    const plain = { capability: 'build', priority: 2, body: '{}', maxAttempts: 3, requiresApproval: false } as const;
    const tasks = [
      { ...plain, id: 'wide.a', dependencies: [] },
      ...keys.map((key) => ({ ...plain, id: `wide.${key}`, dependencies: [{ key: 'a', rule: 'fail' as const }] })),
      { ...plain, id: 'wide.z', dependencies: keys.map((key) => ({ key, rule: 'fail' as const })) },
    ];
    const run = { run: 'wide', tasks, labels: {}, digest: 'd', append: false };
    await live.store.submitRun(run, aContext({ root: 'wide' }));
    expect((await look()).findings).toEqual([]);
    for (const key of ['k3', 'k998']) await live.redis.lrem(live.keys.dependents('wide.a'), 1, `f:${key}`);
    await live.redis.del(live.keys.dependents('wide.k500'));
    const { findings } = await look(true);
    expect(findings.map(({ rule, subject, mended }) => `${rule} ${subject} ${mended}`).sort()).toEqual([
      'edge wide.k3 true',
      'edge wide.k998 true',
      'edge wide.z true',
    ]);
    expect((await look()).findings).toEqual([]);
  });
});

describe('in a fleet', () => {
  let w: World;
  afterEach(() => w.close());

  /**
   * Stops the only manager once the first dead letters are indexed and nothing can index them again: no death is still
   * to be marked as published, and no copy of a dead letter is on its way to the managers.
   */
  const stopWithLetters = async (manager: Spawned, tasks: readonly { readonly id: string }[]): Promise<void> => {
    const { bus, tasks: store } = w.client.instance.ports;
    await Promise.all(tasks.map(({ id }) => w.until('letter.kept', { letter: `${id}:1` })));
    await eventually(
      () => store.unpublishedDeadLetters(),
      (left) => left.length === 0,
    );
    await manager.stop();
    for (let copy = await bus.get(lettersQueue(w.prefix)); copy; copy = await bus.get(lettersQueue(w.prefix)))
      await copy.ack();
  };

  it('reports nothing while tasks run, retry, wait for each other and are cancelled', async () => {
    w = await world();
    await Promise.all([w.manager(), w.manager()]);
    const options = { concurrency: 8 };
    await Promise.all([
      w.spawnAgent('ann', { can: ['work', 'more'], options: { ...options, fetchMode: 'push' } }),
      w.spawnAgent('ben', { can: ['work'], options }),
    ]);
    let stopped = false;
    let submitted = 0;
    const load = async (): Promise<void> => {
      for (let i = 0; !stopped; i++) {
        const retry = { max_attempts: 3, base_ms: 20 };
        const handles = await Promise.all([
          ...Array.from({ length: 10 }, () => w.client.submit('work', step({}))),
          w.client.submit('more', step({ untilStopped: true }), { retry, timeoutMs: 50 }),
          w.client.submit('work', step({}), { route: 'least-connections' }),
          w.client.submit('work', step({}), { notBefore: new Date(Date.now() + 200) }),
        ]);
        await w.client.run({
          tasks: [
            { key: 'a', capability: 'work', parameters: {} },
            { key: 'b', capability: 'more', parameters: {}, after: ['a'] },
            { key: 'c', capability: 'work', parameters: {}, after: ['a'], constraints: { timeout: 5 } },
            { key: 'd', capability: 'work', parameters: {}, after: ['b', 'c'] },
          ],
        });
        submitted += handles.length + 4;
        if (i % 3 === 0) await w.client.cancel(handles[0]!.id);
        // Submit only as fast as tasks complete; any more would just queue up.
        await w.client.result(handles[9]!).catch(() => undefined);
      }
    };
    const working = load();
    const reports: AuditReport[] = [];
    // A slow machine needs longer to produce enough tasks, but the wait is bounded.
    const until = performance.now() + 45_000;
    for (let i = 0; i < 6 || (reports.at(-1)!.tasks < 150 && performance.now() < until); i++)
      reports.push(await audit(w.client.instance, { queues: i % 3 === 0 }));
    stopped = true;
    await working;
    expect(reports.flatMap(({ findings }) => findings)).toEqual([]);
    expect(reports.at(-1)!.tasks).toBeGreaterThan(30);
    expect(submitted).toBeGreaterThan(30);
  });

  it('republishes purged messages, and each task runs once', async () => {
    w = await world();
    await w.manager();
    const first = await w.join(
      'ann',
      capability('work').handle(() => 1),
    );
    await first.stop();
    const tasks = await Promise.all(Array.from({ length: 20 }, () => w.client.submit('work', {})));
    const dispatched = () => w.client.tasks({ states: ['dispatched'], limit: 100 });
    await eventually(dispatched, (found) => found.length === tasks.length);
    const kept = await audit(w.client.instance);
    expect(kept).toMatchObject({ conserved: true, queues: 1 });
    const channel = await (await w.amqp()).createChannel();
    await channel.purgeQueue(w.queueOf('work'));
    // The broker's count may briefly include purged messages.
    const { findings } = await eventually(
      () => audit(w.client.instance, { repair: true }),
      (report) => report.findings.length > 0,
      { withinMs: 60_000 },
    );
    expect(findings).toMatchObject([{ rule: 'message', subject: w.queueOf('work'), mended: true }]);
    let runs = 0;
    await w.join(
      'ben',
      capability('work').handle(() => {
        runs += 1;
        return runs;
      }),
    );
    await Promise.all(tasks.map((task) => w.client.result(task)));
    expect(runs).toBe(20);
    expect(await audit(w.client.instance)).toMatchObject({ conserved: true });
  });

  /** The audit pauses for up to 44 s to let managers catch up. Where none runs, a faster clock gives the same result. */
  async function auditWithoutManager(options?: AuditOptions): Promise<AuditReport> {
    const { ports, config } = w.client.instance;
    const clock: Clock = { ...ports.clock, after: (ms, callback, kind) => ports.clock.after(ms / 20, callback, kind) };
    const auditor = await Instance.open({ ...ports, clock }, config, 'auditor');
    return audit(auditor, options).finally(() => auditor.close());
  }

  it('repairs a dead-letter queue with too many or too few messages when no manager maintains it', async () => {
    w = await world();
    const manager = await w.spawnManager();
    const task = await w.client.submit('nobody', {}, { requiresApproval: true });
    const { bus, tasks: store } = w.client.instance.ports;
    await store.cancel(task.id, { state: 'dead', reason: 'deadline' });
    await stopWithLetters(manager, [task]);
    const queue = deadLetterQueue(w.prefix, 'nobody');
    const taken = (await bus.get(queue))!;
    const { body, headers, messageId } = taken.message;
    const again = { exchange: '', routingKey: queue, body, messageId: messageId!, headers: headers as never };
    await bus.publish(again);
    taken.requeue();
    await eventually(
      () => bus.inspect(queue),
      (seen) => seen?.messages === 2,
    );
    const more = await auditWithoutManager({ repair: true });
    expect(more.findings).toMatchObject([{ rule: 'shelf', subject: queue, kind: 'queue', mended: true }]);
    await eventually(
      () => bus.inspect(queue),
      (seen) => seen?.messages === 1,
      { withinMs: 20_000 },
    );
    await (await bus.get(queue))!.ack();
    // The broker's count may briefly include an acked message.
    const fewer = await eventually(
      () => auditWithoutManager(),
      ({ findings }) => findings.length > 0,
      { withinMs: 60_000 },
    );
    expect(fewer.findings).toMatchObject([
      { rule: 'shelf', subject: queue, what: expect.stringContaining('are missing') },
    ]);
  });
});
