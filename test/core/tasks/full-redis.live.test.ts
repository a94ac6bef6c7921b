// Above the watermark, new work is refused or waits, and everything else works even above maxmemory. It uses a private
// Redis, since the limit applies to the whole server.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exchangeName, taskKey } from '../../../src/base/bus/topology.js';
import { NEVER_SEEN_GONE_AFTER_MS } from '../../../src/core/registry/process-watch.js';
import { capability, workflow } from '../../../src/index.js';
import { type Services, startServices } from '../../../src/interfaces/local/services.js';
import { FEATURES, operationsOf } from '../../../src/interfaces/operations/catalog.js';
import { addAnswered, completed, KEPT, named, newTurn } from '../../integrations/chat/conversations/stored.js';
import { environmentOf, json } from '../../interfaces/cli/terminal.js';
import { fromGitHub, GITHUB, post, useSecrets } from '../../modules/automation/triggers/deliveries.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

useSecrets();
let services: Services;
let w: World;
let http: Caller;
beforeAll(async () => {
  services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-redis-')), rabbitmq: false });
}, 120_000);
afterAll(() => services.stop());
beforeEach(async () => {
  w = await world({ redisUrl: services.redisUrl });
  http = await serving(w.client);
  await w.redis.config('RESETSTAT');
});
afterEach(async () => {
  const statistics = await w.redis.info('errorstats', 'commandstats');
  await makeRoom();
  await http.stop();
  await w.close();
  // Also covers the background loops, whose failures no caller sees.
  const count = (pattern: RegExp): number => Number(pattern.exec(statistics)?.[1] ?? 0);
  // Since 7.4.9, Redis refuses subscriptions when it is full.
  expect(count(/errorstat_OOM:count=(\d+)/)).toBe(count(/cmdstat_subscribe:.*rejected_calls=(\d+)/));
  expect(statistics).not.toContain('EXECABORT');
});

const fill = () => w.redis.config('SET', 'maxmemory', '1');
const makeRoom = () => w.redis.config('SET', 'maxmemory', '0');
async function fillTo(fraction: number): Promise<void> {
  // Makes the changes that connections and scripts cause negligible.
  await w.redis.setrange(`${w.prefix}:ballast`, 50_000_000, 'x');
  const used = Number(/used_memory:(\d+)/.exec(await w.redis.info('memory'))![1]);
  await w.redis.config('SET', 'maxmemory', Math.round(used / fraction));
}

const FULL = {
  code: 'STORE_UNAVAILABLE',
  retryable: true,
  message: expect.stringMatching(/out of memory.* of .* MiB \(\d+%\).*muster purge --before/),
};
const echo = capability('echo').handle((input) => input);
const later = () => ({ notBefore: new Date(Date.now() + 3_600_000) });
const statusOf = async (id: string) => (await w.client.instance.ports.tasks.find(id))?.status;

it('refuses new work below maxmemory, stores nothing of it, and recognizes what it has accepted', async () => {
  const { client } = w;
  // Loading the scripts takes about 3 MB.
  await fillTo(0.78);
  const keyed = { idempotencyKey: 'once', budget: { usd: 1 }, ...later() };
  const first = await client.submit('echo', 1, keyed);
  const unique = { unique: { key: 'one' }, ...later() };
  const holder = await client.submit('echo', 1, unique);
  const run = { id: 'known', tasks: [{ key: 'a', capability: 'echo', constraints: { requires_approval: true } }] };
  await client.run(run);
  await client.schedules.add({ name: 'yearly', cron: '0 0 1 1 *', task: { capability: 'echo' } });
  await fillTo(0.95);
  const keys = await w.storedKeys();
  const other = await w.connect();
  for (const submit of [
    () => other.submit('echo'),
    () => other.submit('echo', 1, { budget: { usd: 1 } }),
    () => other.submit('echo', 1, { after: [first.id] }),
    () => other.run({ tasks: run.tasks, budget: { usd: 1 } }),
    () => other.schedules.run('yearly'),
  ])
    await expect(submit()).rejects.toMatchObject(FULL);
  const response = await http.ask('POST /api/v1/tasks', { body: { capability: 'echo' } });
  expect([response.status, response.headers.get('retry-after')]).toEqual([503, '5']);
  expect(response.body.details.used_bytes / response.body.details.max_bytes).toBeCloseTo(0.95, 1);
  const isOfWork = (key: string) => /:(task|body|run|budget):/.test(key);
  expect((await w.storedKeys()).filter(isOfWork).sort()).toEqual(keys.filter(isOfWork).sort());

  expect((await other.submit('echo', 1, keyed)).id).toBe(first.id);
  expect((await other.submit('echo', 1, unique)).id).toBe(holder.id);
  expect((await other.run(run)).id).toBe('known');
  await expect(other.submit('echo', 2, keyed)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
  expect((await http.ask('GET /readyz')).status).toBe(200);

  await makeRoom();
  const budgeted = await other.submit('echo', 1, { budget: { usd: 2 }, ...later() });
  expect((await http.ask(`GET /api/v1/budgets/${budgeted.id}`)).body).toMatchObject({ limits: { usd: 2 } });
});

it('refuses a new turn of a conversation, and saves the answer of an accepted one', async () => {
  const { conversations } = w.client.instance.ports;
  const turn = await conversations.append(named('c'), newTurn('t1'), KEPT);
  await fill();
  await expect(conversations.append(named('c'), newTurn('t2'), KEPT)).rejects.toMatchObject(FULL);
  expect(await conversations.append(named('c'), newTurn('t1'), KEPT)).toEqual(turn);
  await conversations.change('c', 1, 'open', completed('t1'));
  expect(await w.client.conversations.get('c')).toMatchObject({ items: [{ state: 'completed' }] });
});

it('finishes accepted work above maxmemory, with agents and managers that start there', async () => {
  const { id } = await w.client.submit('order', {}, { budget: { usd: 5 } });
  await fill();
  await w.manager();
  await w.join('helper', [
    echo,
    capability('delegate').handle(async (input, { client }) => client.result(await client.submit('echo', input))),
  ]);
  await w.join('ann', [
    capability('pack').handle(async (_, context) => {
      context.log.info('packing');
      await context.emit('a chunk');
      await context.spend({ usd: 1 });
      const run = await context.client.run({ tasks: [{ key: 'a', capability: 'echo', parameters: 'run' }] });
      const requested = await context.client.request('helper', 'delegate', 'request');
      return context.lock('shelf:1', async () => [await context.result(run.tasks[0]!), requested]);
    }),
    workflow('order', async (_, flow) => {
      const step = await flow.step('price', () => 3);
      const packed = await flow.task('pack', 'pack', {});
      return [step, packed, await flow.approval('ship')];
    }),
  ]);
  await eventually(() => w.client.approve(id, { key: 'ship' }), Boolean);
  expect(await w.client.result(id)).toEqual([3, ['run', 'request'], true]);
  const { task } = w.seen('task.completed', { capability: 'pack' })[0]!;
  expect((await http.ask(`GET /api/v1/tasks/${task}/logs`)).text).toContain('packing');
  expect((await http.ask(`GET /api/v1/tasks/${task}/stream`)).text).toContain('a chunk');
  expect(w.seen('loop.failed', ({ loop }) => loop !== 'notices')).toEqual([]);
});

it('reclaims no task of an agent that starts above maxmemory, and notifies it once there is room', async () => {
  const { id } = await w.client.submit('hold');
  await w.manager();
  await fill();
  const { promise: released, resolve: release } = Promise.withResolvers<null>();
  const ann = await w.join(
    'ann',
    capability('hold').handle(() => released),
  );
  try {
    await w.until('task.started', { task: id });
    const { agents } = w.client.instance.ports;
    // Longer than the managers need to find a killed process.
    const until = performance.now() + NEVER_SEEN_GONE_AFTER_MS;
    await eventually(
      async () => expect(await agents.silent()).toEqual([]),
      () => performance.now() > until,
    );
    await makeRoom();
    await eventually(
      () => w.redis.pubsub('NUMSUB', `${w.prefix}:instance:${ann.client.instance.id}`),
      ([, subscribers]) => subscribers === 1,
    );
  } finally {
    release(null);
  }
  await w.client.result(id);
  expect(await w.client.task(id)).toMatchObject({ attempt: 1, lost_attempts: 0 });
});

it('performs every read and every administrative operation above maxmemory', async () => {
  await w.manager();
  await w.join('ann', [
    echo,
    capability('burn').handle(() => Promise.reject(Object.assign(new Error('burned'), { retryable: false }))),
    workflow('waits', async (_, flow) => {
      await flow.step('one', () => 1);
      return flow.inbox('chat').receive();
    }),
  ]);
  const submit = async (name: string, options = {}) => (await w.client.submit(name, {}, options)).id;
  const asks = { requiresApproval: true };
  const [approved, refused, cancelled, risky] = await Promise.all([
    submit('echo', asks),
    submit('echo', asks),
    submit('echo', { ...later(), budget: { usd: 1 } }),
    submit('risky', { ...asks, risk: 0.1 }),
  ]);
  const [skipped, supplied] = await Promise.all([submit('echo', later()), submit('echo', later())]);
  const misspelled = await w.client.submit('misspelled', {}, later());
  const dead = await Promise.all([submit('burn'), submit('burn')]);
  const [replayed, discarded] = dead.map((id) => `${id}:1`);
  const chat = { type: 'waits', key: 'customer', inbox: 'other' };
  const { workflow_id } = (await http.ask('POST /api/v1/conversations', { body: chat })).body;
  await w.until('task.suspended', { task: workflow_id });
  await eventually(
    () => w.client.instance.ports.letters.count(),
    (count) => count === 2,
  );
  await addAnswered(w.client.instance.ports.conversations, named('one'), 't1');
  await (await w.client.subscribe(['user.*', 'old.*'], () => undefined, { durable: 'one' })).cancel();
  await fill();

  const all = FEATURES.flatMap(operationsOf);
  const called = new Set<string>();
  const defaults = {
    ...{ task_id: cancelled, run_id: cancelled, root: cancelled, workflow_id, letter_id: replayed },
    ...{ agent_id: 'ann', capability: 'risky', breaker: 'capability:echo', session_id: 'one', action_id: '1' },
  };
  const ask = (id: string, body?: object, params: Record<string, string> = {}) => {
    const values: Record<string, string | undefined> = { ...defaults, ...params };
    const { path } = all.find((operation) => operation.id === id)!;
    called.add(id);
    return http.ask(
      path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name] ?? 'one')),
      { body },
    );
  };
  const call: typeof ask = async (id, ...rest) => {
    const response = await ask(id, ...rest);
    expect({ id, problem: response.status < 300 ? undefined : response.text }).toEqual({ id });
    return response;
  };
  const reason = 'a test';
  const task = { capability: 'echo' };
  const schedule = { name: 'one', cron: '0 0 1 1 *', task };
  await call('addSchedule', schedule);
  await call('putSchedule', schedule);
  await call('setTrigger', { name: 'one', when: GITHUB, task });
  await call('testTrigger', { event: {} });
  await call('setNotificationRule', { name: 'one', on: ['task.dead'], url_env: 'MUSTER_SECRET_UNSET' });
  await call('setLimit', { concurrency: 1 });
  await call('createTenant', { name: 'one', budget: { usd: 5 }, concurrency: 1 });
  await call('setTenant', { budget: { usd: 6 } });
  await call('pauseLimit', { for_seconds: 60 });
  await call('openBreaker', { reason });
  await call('allowRisk', { risk: 0.5, trusts_submitters: true });
  await w.until('task.approved', { task: risky });
  await call('callApprovalWrong', { reason }, { task_id: risky });
  await call('setRouting', { mode: 'off' });
  await call('promoteRelease', { percent: 10 }, { release: 'one' });
  await call('moveRelease', {}, { release: 'one' });
  await call('rollBackRelease', { reason }, { release: 'one' });
  await call('pauseQueue', { reason });
  await call('setCap', { max: 1 }, { name: 'tenant:flood' });
  await call('removeCap', undefined, { name: 'tenant:flood' });
  await call('setTaskPriority', { priority: 'P1' });
  const select = { run: misspelled.id };
  expect((await call('moveTasks', { select, to: 'corrected' })).body.changed).toBe(1);
  for (const id of ['runTasksNow', 'cancelTasks']) expect((await call(id, { select })).body.changed).toBe(1);
  await call('raiseBudget', { limits: { usd: 2 } });
  await call('createStreamToken', {});
  await call('approveTask', {}, { task_id: approved });
  await call('refuseTask', { reason }, { task_id: refused });
  await call('skipTask', { reason }, { task_id: skipped });
  await call('supplyResult', { reason, result: null }, { task_id: supplied });
  await call('startSession', {});
  for (const target of ['a', 'b']) await call('proposeAction', { type: 'modify', target, requires_approval: true });
  await call('approveAction', {});
  await call('rejectAction', { reason }, { action_id: '2' });
  await call('editDeadLetter', { input: { fixed: true } });
  await call('planReplay', { select: { ids: [replayed] } });

  for (const { id, path } of all) {
    if (!path.startsWith('GET ')) continue;
    const { status, text } = await ask(id);
    expect({ id, problem: status < 500 ? undefined : text }).toEqual({ id });
  }

  await call('closeBreaker', { reason });
  const replay = await call('replayDeadLetters', { select: { ids: [replayed] }, to: task, background: true });
  expect(await w.until('task.completed', { task: dead[0]! })).toMatchObject(task);
  await call('stopReplay', undefined, { replay_id: replay.body.id });
  await call('discardDeadLetters', { select: { ids: [discarded] }, reason });
  expect((await call('eraseTenant', { background: false })).body).toMatchObject({ status: 'completed', problems: [] });
  expect((await call('erase', { id: skipped })).body).toMatchObject({ status: 'completed', problems: [] });
  await call('unbindPattern', { pattern: 'old.*' });
  await call('deleteSubscription', {});
  await call('rebuildIndex', {});
  await call('deleteConversation');
  await call('repairAudit', {});
  await call('postOrStartWorkflow', chat);
  await call('restoreWorkflow', { step: 'one' });
  for (const id of [
    ...['pauseWorkflow', 'resumeWorkflow', 'cancelWorkflow', 'cancelTask', 'cancelTree', 'cancelRun'],
    ...['pauseSchedule', 'resumeSchedule', 'removeSchedule', 'resumeTrigger', 'removeTrigger'],
    ...['testNotificationRule', 'removeNotificationRule', 'resumeLimit', 'clearLimit', 'forbidRisk', 'resumeQueue'],
    ...['drainAgent', 'undrainAgent'],
  ])
    await call(id);
  const locks = await Promise.all(['shelf:1', 'shelf:2'].map((name) => w.client.locks.acquire(name)));
  await call('freeLock', { reason }, { lock: 'shelf:1' });
  await call('freeLocksOf', { agent: 'client', reason });
  await Promise.all(locks.map((lock) => lock.release()));

  expect(await Promise.all([cancelled, refused].map(statusOf))).toEqual(['cancelled', 'cancelled']);
  await w.until('task.completed', { task: approved });
  expect((await call('listJournal')).text).toContain('task.cancel');
  await call('purge', { before: 'now' });
  expect(await statusOf(refused)).toBeUndefined();
  const missed = all.filter(({ id, role }) => ['operator', 'admin'].includes(role) && !called.has(id));
  expect(missed.map(({ id }) => id)).toEqual(['runSchedule', 'forkWorkflow']);
});

it('keeps published tasks, runs, events and schedules waiting, without blocking accepted work', async () => {
  await w.manager();
  await (await w.join('ann', echo)).stop();
  const task = { capability: 'echo' };
  await http.ask('PUT /api/v1/triggers/hook', { body: { name: 'hook', when: GITHUB, task } });
  const topic = { name: 'topic', when: { topic: 'orders' }, task };
  await http.ask('PUT /api/v1/triggers/topic', { body: topic });
  await eventually(async () => (await w.client.instance.ports.triggers.find('topic'))?.isSubscribed, Boolean);
  const parent = await w.client.submit('echo', 1, { requiresApproval: true });
  await fill();

  const channel = await (await w.amqp()).createConfirmChannel();
  const publish = (to: 'task' | 'submit', messageId: string, body: object) =>
    channel.publish(exchangeName(w.prefix, to), taskKey('echo', 2), Buffer.from(JSON.stringify(body)), { messageId });
  const published = ['published-1', 'published-2', 'published-3'];
  for (const id of published) publish('task', id, task);
  // More than a manager takes at a time.
  const runs = Array.from({ length: 70 }, (_, i) => `run-${i}`);
  for (const id of runs) publish('submit', id, { id, tasks: [{ key: 'a', ...task }] });
  publish('submit', 'child', { id: 'child', parent: parent.id, tasks: [{ key: 'a', ...task }] });
  await channel.waitForConfirms();
  await w.client.publish('orders', {});
  await w.client.schedules.add({ name: 'often', every_ms: 1000, task });
  const webhook = await fromGitHub({});
  expect((await post(http.api.url, 'hook', webhook)).status).toBe(503);

  await w.client.approve(parent.id);
  await w.join('bob', echo, { concurrency: 1 });
  await Promise.all([parent.id, 'child.a'].map((id) => w.until('task.completed', { task: id })));
  await Promise.all(['schedules', 'topic triggers'].map((loop) => w.until('loop.failed', { loop })));
  expect((await w.client.tasks()).map(({ id }) => id).sort()).toEqual([parent.id, 'child.a'].sort());

  await makeRoom();
  expect((await post(http.api.url, 'hook', webhook)).status).toBe(202);
  await Promise.all(
    [...published, ...runs.map((id) => `${id}.a`)].map((id) => w.until('task.completed', { task: id })),
  );
  await Promise.all([w.until('schedule.fired'), w.until('trigger.fired', { trigger: 'topic' })]);
  expect(w.seen('message.malformed')).toEqual([]);
});

it('warns in status, doctor and a metric before it refuses work', async () => {
  await w.manager();
  const check = async () => {
    const doctor = (await json(['doctor'], environmentOf(w))).document;
    const status = JSON.stringify((await json(['status'], environmentOf(w))).document);
    const findings = doctor.findings.filter((finding: { check: string }) =>
      /store (memory|changes)/.test(finding.check),
    );
    return { findings, status: /Redis is [\w ]* memory[\w ]*/.exec(status)?.[0] };
  };
  expect(await check()).toMatchObject({
    findings: [{ level: 'note', cause: expect.stringMatching(/^Redis has no maxmemory/) }],
  });
  await fillTo(0.5);
  expect(await check()).toMatchObject({ findings: [{ level: 'ok' }], status: undefined });
  await fillTo(0.8);
  const warning = { level: 'warning', next: expect.stringContaining('muster purge --before') };
  expect(await check()).toMatchObject({ findings: [warning], status: 'Redis is running out of memory' });
  const ratio = /^muster_store_memory_ratio\S* (\S+)/m.exec((await http.ask('GET /metrics')).text)![1];
  expect(Number(ratio)).toBeCloseTo(0.8, 1);
  await fill();
  expect(await check()).toMatchObject({ findings: [warning], status: 'Redis is out of memory for new work' });
});
