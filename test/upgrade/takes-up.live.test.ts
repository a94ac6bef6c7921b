// This version takes over what a killed fleet of each release left in Redis and RabbitMQ (record-tasks.ts), on real
// servers: every task ends, and all other stored data is intact. The tests of a release build on each other.

import { keysFor } from '../../src/app/catalog.js';
import { systemClock } from '../../src/base/time/clock.js';
import { Access } from '../../src/core/access/authenticator.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { RedisJournal } from '../../src/core/journal/redis-store.js';
import type { TopicEvent } from '../../src/core/messaging/events/topics.js';
import { closeBreaker } from '../../src/core/policies/breakers/manage.js';
import { setPaused } from '../../src/core/tasks/views/queues.js';
import { capability } from '../../src/core/worker/capability.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { EventReader } from '../support/event-source.js';
import { eventually } from '../support/eventually.js';
import type { TaskStep } from '../support/fleet-process.js';
import { type Caller, serving } from '../support/http.js';
import { HttpAgent } from '../support/http-agent.js';
import { step, type World, world } from '../support/world.js';
import type { TaskRecording } from './recording.js';
import { isTested, RELEASES, readFixture } from './releases.js';
import { restore } from './restore.js';

jest.setTimeout(300_000);

/** Behaves like the recorded agents, whose tasks fail or hang in the attempts that their input names. */
const echo = (name: string) =>
  capability(name).handle((input, { attempt }) => {
    const { say = null, fail, failFirst, firstMs, failBefore = 0 } = (input ?? {}) as TaskStep;
    const isFirstRepeated = attempt === 1 && (failFirst || firstMs !== undefined);
    if (fail || isFirstRepeated || attempt < failBefore) throw new Error(`Attempt ${attempt} fails.`);
    return { say };
  });

describe.each(RELEASES)('the data of release %s', (release) => {
  let w: World;
  let state: TaskRecording;
  let http: Caller;
  let beating: NodeJS.Timeout;
  beforeAll(async () => {
    w = await world();
    state = await restore(w, readFixture<TaskRecording>(release, 'tasks'));
  });
  afterAll(async () => {
    clearInterval(beating);
    await http?.stop();
    await w.close();
  });

  /** The audit reads while others work, and RabbitMQ's counts may be some seconds old. */
  const audited = () =>
    eventually(
      () => audit(w.client.instance),
      ({ findings, conserved }) => findings.length === 0 && conserved,
      { withinMs: 60_000, everyMs: 200 },
    );

  const named = (name: string): string => state.tasks.find((task) => task.name === name)!.id;

  it('is intact before any work starts', async () => {
    for (const { id, was } of state.tasks)
      expect({ id, was: (await w.client.instance.ports.tasks.find(id))?.status ?? 'not stored' }).toEqual({ id, was });
    const stored = state.tasks.filter(({ was }) => was !== 'not stored').length;
    expect((await audited()).tasks).toBe(stored);
  });

  // For an earlier release, every run has the test above, and only the full run has the others.
  if (!isTested(release)) return;

  it('finishes every task without loss', async () => {
    // The world hears a manager in this process only once it has started, and would miss its first events.
    await w.spawnManager();
    await Promise.all([
      w.join('ann', ['work', 'held'].map(echo), { concurrency: 2 }),
      w.join('bob', echo('queued')),
      w.join('cat', ['parked', 'mended'].map(echo)),
      w.join(
        'fay',
        capability('mail').handle(async (_, { once }) => ({ say: await once('sent', () => 'sent twice') })),
      ),
    ]);
    // An HTTP agent outlives the upgrade, and has finished its task.
    http = await serving(w.client);
    const overHttp = named('running, over HTTP');
    const { instance: holder } = (await w.client.instance.ports.agents.find('eve'))!;
    const token = (await w.client.instance.ports.tasks.token(overHttp, holder))!;
    const eve = new HttpAgent(http.api.url, 'eve');
    beating = setInterval(() => void eve.beat().catch(() => undefined), 10_000);
    const { status } = await eve.say('complete', { id: overHttp, token }, { output: { say: 'running, over HTTP' } });
    expect(status).toBe(204);
    // The cases that need an operator: an approval, a paused queue and dead letters.
    const waits = named('waits for approval');
    await eventually(
      () => w.client.approvals(),
      (found) => found.some(({ task }) => task === waits),
      { withinMs: 60_000 },
    );
    expect(await w.client.approve(named('waits for approval'))).toBe(true);
    await setPaused(w.client.instance, 'held', false);
    const desk = await DeadLetters.of(w.client.instance, 'operator@desk');
    const letters = await eventually(
      () => desk.select({}),
      (found) =>
        found.some(({ task }) => task === named('dead, its letter not written')) &&
        found.some(({ source }) => source === 'result'),
      { withinMs: 60_000 },
    );
    const { redriven, refused } = await desk.replay({ filter: { reason: 'attempts_exhausted' } });
    expect({ redriven, refused }).toEqual({ redriven: 4, refused: [] });
    expect(letters.filter(({ task }) => task === undefined)).toMatchObject([
      { reason: 'malformed', excerpt: 'no JSON' },
      // The queued registration of an agent that does not ask.
      { source: 'result', error: { message: expect.stringContaining("agent 'pika' must ask") } },
    ]);

    const ends = async () =>
      Promise.all(
        state.tasks.map(async ({ name, id }) => {
          const { status, result } = (await w.client.task(id)) ?? {};
          return { name, status, say: (result as { say?: unknown } | undefined)?.say };
        }),
      );
    const wanted = state.tasks.map(({ name, becomes, say }) => ({ name, status: becomes, say }));
    const isSame = (seen: unknown): boolean => JSON.stringify(seen) === JSON.stringify(wanted);
    const seen = await eventually(ends, isSame, { withinMs: 120_000 }).catch(ends);
    expect(seen).toEqual(wanted);
    const history = await w.client.history(named('dead, its letter not written'));
    expect(history!.events.map(({ kind }) => kind).join(' ')).toMatch(/^submitted .*failed died replayed .*completed$/);
  });

  it('continues schedules and runs', async () => {
    await w.until('schedule.fired', { schedule: 'tick' }, 60_000);
    expect(await w.client.schedules.get('nightly')).toMatchObject({
      paused: true,
      catch_up_limit: 3,
      overlap: 'queue',
    });
    expect(await w.client.schedules.resume('nightly')).toMatchObject({
      next_at: expect.stringMatching(/T0[12]:00:00/),
    });
    for (const run of ['half-dead', 'half-done', 'strange-run'])
      expect(await w.client.runState(run)).toMatchObject({ id: run, status: 'completed' });
    // It ended while no manager was running to announce it.
    await w.until('run.finished', { run: 'ended-alone', status: 'failed' }, 60_000);
    const unique = { key: 'once an hour', for: 3600 };
    const again = await w.client.submit('work', step({ say: 'holds its key for an hour' }), { unique });
    expect(again).toMatchObject({ id: named('holds its key for an hour'), deduplicated: true });
  });

  it('keeps agents, limits and breakers as they were left', async () => {
    const agents = await w.client.agents({ include_offline: true });
    expect(agents.map(({ agent }) => agent.agent_id).sort()).toEqual(['ann', 'bob', 'cat', 'dan', 'eve', 'fay']);
    const eve = {
      kind: 'http',
      draining: true,
      health_status: 'degraded',
      tags: ['remote'],
      metadata: { team: 'web' },
    };
    expect(agents.find(({ agent }) => agent.agent_id === 'eve')!.agent).toMatchObject(eve);
    expect(await w.client.limits.list()).toMatchObject([
      { key: 'gpu', concurrency: 1 },
      { key: 'slow', rate: '1/10s' },
    ]);
    const call = () => w.client.breaker('payments', () => 'paid');
    await expect(call()).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
    await closeBreaker(w.client.instance, 'payments', { by: 'operator@desk', reason: 'they moved' });
    expect(await call()).toBe('paid');
  });

  it('delivers the events that arrived while subscribers were down', async () => {
    const heard: TopicEvent[] = [];
    const subscribed = await w.client.subscribe('build.*', (event) => void heard.push(event), { durable: 'ci' });
    await eventually(
      () => heard,
      ([event]) => event !== undefined,
      { withinMs: 60_000 },
    );
    expect(heard).toMatchObject([{ event: 'build.finished', data: { build: 17 } }]);
    await subscribed.cancel();

    // The first was in Redis, the last in RabbitMQ.
    const reader = new EventReader(() => `${http.api.url}/api/v1/events?after=0`);
    const last = named('waits at a limit too');
    await reader.until(() => reader.received.some(({ data }) => data.includes(last)), 60_000);
    reader.stop();
    // Two events of one source were missing before the upgrade, and none since.
    const gaps = reader.received.filter(({ event }) => event === 'gap').map(({ data }) => JSON.parse(data) as unknown);
    expect(gaps).toMatchObject([{ source: 'old-aaaaaa', lost: 2 }]);
  });

  it('accepts the API keys, and continues the journal', async () => {
    const keys = new RedisKeyStore(w.redis, keysFor(w.prefix));
    const access = new Access({ keys, clock: systemClock, open: false });
    const headers = { authorization: `Bearer ${state.apiKey}` };
    expect(await access.authenticate({ headers, address: '10.0.0.1' })).toMatchObject({ roles: ['operator'] });
    const known = (await keys.list()).map(({ label, revoked_at }) => [label, revoked_at !== undefined]);
    expect(Object.fromEntries(known)).toEqual({ 'of a recording': false, 'of an agent': false, revoked: true });
    const journal = new RedisJournal(w.redis, keysFor(w.prefix));
    const entries = await journal.read({ limit: 1000 });
    const actions = ['key.create', 'key.rotate', 'key.revoke', 'letter.edit', 'letter.discard', 'letter.replay'];
    expect(entries.map(({ action }) => action)).toEqual(expect.arrayContaining(actions));
    expect(await journal.verify()).toMatchObject({ whole: true, first: 1 });
  });

  it('leaves no residue', async () => {
    const { bus } = w.client.instance.ports;
    for (const queue of ['unrouted', 'submit', 'result', 'dlq.work'])
      await eventually(
        async () => (await bus.inspect(`${w.prefix}.${queue}`))?.messages,
        (messages) => messages === 0,
        { withinMs: 60_000 },
      );
    await audited();
  });
});
