// Tasks that wait behind limits, pauses, breakers and order keys.
import { RateLimitedError, type SubmitOptions } from 'muster';
import { eventually } from '../../support/eventually.js';
import { DOWNTIME_MS, ENDS_IN_DOWNTIME_MS, type Scenario, UNOFFERED } from './scenario.js';
import type { Stage } from './stage.js';

const DAY_MS = 86_400_000;

/** Submits a job, and stores its id in the notes under its name. */
async function submit(s: Stage, name: string, options: SubmitOptions, capability = 'work'): Promise<string> {
  s.notes[name] = (await s.client.submit(capability, s.job(name), options)).id;
  return s.notes[name];
}

const submitLimited = async (s: Stage, name: string, options: SubmitOptions): Promise<void> =>
  s.untilStatus('limited', await submit(s, name, options));

const submitCompleted = async (s: Stage, name: string, options: SubmitOptions): Promise<void> =>
  s.untilStatus('completed', await submit(s, name, options));

async function untilCompleted(s: Stage, ...names: string[]): Promise<void> {
  for (const name of names) await s.untilStatus('completed', s.notes[name]);
}

export const limits: Scenario[] = [
  {
    name: 'tasks of two tenants and two priorities behind a concurrency limit',
    goneIn: '0.7.0',
    async arrange(s) {
      const limits = ['gpu'];
      await s.client.limits.set('gpu', { concurrency: 1 });
      await submit(s, 'holder', { limits }, UNOFFERED);
      for (const name of ['a1', 'a2', 'a3', 'a4']) await submitLimited(s, name, { limits, tenant: 'Acme' });
      await submitLimited(s, 'b1', { limits, tenant: 'bits' });
      await submitLimited(s, 'cancelled', { limits, tenant: 'bits' });
      await submitLimited(s, 'urgent', { limits, priority: 'P0' });
    },
    async check(s) {
      expect(await s.client.limits.get('gpu')).toMatchObject({ concurrency: 1, in_use: 1, waiting: 7 });
      await submitLimited(s, 'a5', { limits: ['gpu'], tenant: 'Acme' });
      await s.client.cancel(s.notes.cancelled!);
      await s.client.cancel(s.notes.holder!);
      await untilCompleted(s, 'a5', 'b1');
      expect(s.effects.filter((name) => name !== 'b1')).toEqual(['urgent', 'a1', 'a2', 'a3', 'a4', 'a5']);
      // Another tenant gets at most two tasks before a tenant's first.
      expect(s.effects.slice(1, 4)).toContain('b1');
      expect(await s.client.limits.get('gpu')).toMatchObject({ in_use: 0, waiting: 0 });
    },
  },
  {
    name: 'tasks of two tenants and two priorities, and an approved workflow, behind a limit without slots',
    since: '0.7.0',
    workflow: async (flow, { effect }) => [
      await flow.approval('continue'),
      await flow.step('last', () => effect('last')),
    ],
    async arrange(s) {
      const limits = ['closed'];
      await s.client.limits.set('closed', { concurrency: 1 });
      await s.startUntilSuspended('flow', { limits });
      await s.client.limits.set('closed', { concurrency: 0 });
      await s.client.approve(s.id);
      await s.untilStatus('limited');
      for (const name of ['a1', 'a2', 'a3', 'a4']) await submitLimited(s, name, { limits, tenant: 'Acme' });
      await submitLimited(s, 'b1', { limits, tenant: 'bits' });
      await submitLimited(s, 'urgent', { limits, priority: 'P0' });
    },
    async check(s) {
      expect(await s.client.limits.get('closed')).toMatchObject({ concurrency: 0, in_use: 0, waiting: 7 });
      await s.client.limits.set('closed', { concurrency: 1 });
      await untilCompleted(s, 'a4', 'b1', 'id');
      const tasks = s.effects.filter((name) => name !== 'last');
      expect(tasks.filter((name) => name !== 'b1')).toEqual(['urgent', 'a1', 'a2', 'a3', 'a4']);
      expect(tasks.slice(1, 4)).toContain('b1');
      expect([await s.result(), s.effects.length]).toEqual([[true, 'last done'], 7]);
    },
  },
  {
    name: 'a killed task that holds two limits, and a task that waits for both',
    handler: (_, { hangs }) => hangs('holder'),
    async arrange(s) {
      const limits = ['disk', 'network'];
      for (const key of limits) await s.client.limits.set(key, { concurrency: 1 });
      await s.start('handler', { limits });
      await s.untilEffect('holder');
      await submitLimited(s, 'waiter', { limits });
    },
    async check(s) {
      await untilCompleted(s, 'waiter');
      await s.completes('holder done', ['holder', 'waiter']);
      for (const key of ['disk', 'network'])
        expect(await s.client.limits.get(key)).toMatchObject({ in_use: 0, waiting: 0 });
    },
  },
  {
    name: 'tasks behind a rate limit that gains one token during the downtime',
    async arrange(s) {
      await s.client.limits.set('search', { rate: '1/15min' });
      await submitCompleted(s, 'first', { limits: ['search'] });
      for (const name of ['second', 'third']) await submitLimited(s, name, { limits: ['search'] });
    },
    async check(s) {
      await untilCompleted(s, 'second');
      expect(await s.client.limits.get('search')).toMatchObject({ rate: '1/15min', waiting: 1 });
      await s.client.limits.clear('search');
      await untilCompleted(s, 'third');
      expect(s.effects).toEqual(['second', 'third']);
    },
  },
  {
    name: 'a task whose weight exceeds the remaining tokens of a rate limit',
    async arrange(s) {
      await s.client.limits.set('tokens', { rate: '1000/day' });
      await submitCompleted(s, 'first', { limits: [{ key: 'tokens', weight: 700 }] });
      await submitLimited(s, 'heavy', { limits: ['tokens=600'] });
    },
    async check(s) {
      // The task would fit if its weight or the spent tokens were lost.
      await submitCompleted(s, 'light', { limits: ['tokens'], priority: 'P0' });
      expect(await s.client.task(s.notes.heavy!)).toMatchObject({ status: 'limited' });
      await s.client.limits.clear('tokens');
      await untilCompleted(s, 'heavy');
      expect(s.effects).toEqual(['light', 'heavy']);
    },
  },
  {
    name: "a task with several limits and a lock, behind its tenant's limit",
    goneIn: '0.7.0',
    async arrange(s) {
      await s.client.limits.set('customer:*', { concurrency: 1 });
      await s.client.limits.set('provider', { concurrency: 2, rate: '100/s' });
      const options = { limits: ['customer:Acme', 'provider=5'], tenant: 'Acme' };
      await submit(s, 'holder', options, UNOFFERED);
      await submitLimited(s, 'waiter', { ...options, locks: ['env:billing'] });
    },
    async check(s) {
      const { limits } = s.client;
      expect(await limits.get('customer:Acme')).toMatchObject({ pattern: 'customer:*', in_use: 1, waiting: 1 });
      // The waiting task holds neither the second slot nor the lock.
      await submitCompleted(s, 'other', { limits: ['customer:bits', 'provider'], locks: ['env:billing'] });
      await limits.set('provider', { concurrency: 0 });
      await s.client.cancel(s.notes.holder!);
      await eventually(
        () => limits.get('provider'),
        (limit) => limit?.waiting === 1 && limit.in_use === 0,
      );
      await limits.set('provider', { concurrency: 1 });
      await untilCompleted(s, 'waiter');
      expect(s.effects).toEqual(['other', 'waiter']);
    },
  },
  {
    name: 'an approved workflow that needs a slot to resume',
    goneIn: '0.7.0',
    workflow: async (flow, { effect }) => [
      await flow.step('first', () => effect('first')),
      await flow.approval('continue'),
      await flow.step('last', () => effect('last')),
    ],
    async arrange(s) {
      await s.client.limits.set('desk', { concurrency: 1, rate: '2/day' });
      await s.startUntilSuspended('flow', { limits: ['desk'] });
      await submit(s, 'holder', { limits: ['desk'] }, UNOFFERED);
      await s.client.approve(s.id);
      await s.untilStatus('limited');
    },
    async check(s) {
      expect(await s.client.task(s.id)).toMatchObject({ status: 'limited' });
      // The rate has no token left, and resuming needs none.
      await s.client.cancel(s.notes.holder!);
      await s.completes(['first done', true, 'last done'], ['last']);
    },
  },
  {
    name: 'a paused limit, with a queued task and a waiting task',
    async arrange(s) {
      await s.untilStatus('dispatched', await submit(s, 'queued', { limits: ['mail'] }, 'queued'));
      await s.client.limits.pause('mail', DAY_MS);
      await submitLimited(s, 'waiter', { limits: ['mail'] });
    },
    async check(s) {
      await s.untilStatus('limited', s.notes.queued);
      const { paused_ms: pausedMs } = (await s.client.limits.get('mail'))!;
      expect(pausedMs).toBeGreaterThan(DAY_MS - 2 * DOWNTIME_MS);
      expect(pausedMs).toBeLessThan(DAY_MS - DOWNTIME_MS);
      expect(s.effects).toEqual([]);
      expect(await s.client.limits.resume('mail')).toBe(true);
      await untilCompleted(s, 'queued', 'waiter');
      expect(s.effects.toSorted()).toEqual(['queued', 'waiter']);
    },
  },
  {
    name: 'a limit that a rate-limit response paused until some time in the downtime',
    async handler(_, { fails }) {
      try {
        return fails('call');
      } catch {
        throw new RateLimitedError('Too many requests', { retryAfterMs: ENDS_IN_DOWNTIME_MS, pauseLimit: 'vendor' });
      }
    },
    async arrange(s) {
      await s.start('handler', { limits: ['vendor'] });
      await s.untilStatus('retrying');
      await eventually(
        () => s.client.limits.get('vendor'),
        (limit) => limit?.paused_ms !== undefined,
      );
      await submitLimited(s, 'waiter', { limits: ['vendor'] });
    },
    async check(s) {
      await untilCompleted(s, 'id', 'waiter');
      expect(await s.client.task(s.id)).toMatchObject({ failed_attempts: 0, rate_limited: 1 });
      expect(s.effects.toSorted()).toEqual(['call', 'waiter']);
    },
  },
  {
    name: 'a breaker that failures opened, whose probe becomes due in the downtime',
    async arrange(s) {
      const options = { volume: 2, openMs: ENDS_IN_DOWNTIME_MS, maxOpenMs: ENDS_IN_DOWNTIME_MS };
      await eventually(
        async () => {
          await s.client.breaker('bank', () => Promise.reject(new Error('down')), options).catch(() => undefined);
          return s.http.ask('GET /api/v1/breakers/bank');
        },
        ({ body }) => body.state === 'open',
      );
    },
    async check(s) {
      const state = async () => (await s.http.ask('GET /api/v1/breakers/bank')).body.state;
      expect(await state()).toBe('open');
      expect(await s.client.breaker('bank', () => 'paid')).toBe('paid');
      await eventually(state, (seen) => seen === 'closed');
    },
  },
  {
    name: "a task behind its tenant's open breaker",
    async arrange(s) {
      await s.http.ask('POST /api/v1/breakers/tenant:guarded:Acme/open', { body: { reason: 'revoked key' } });
      // The breaker withholds the message. In the recording of 566a41e1, the task is dispatched.
      await s.untilStatus('ready', await submit(s, 'deferred', { tenant: 'Acme' }, 'guarded'));
    },
    async check(s) {
      const path = '/api/v1/breakers/tenant:guarded:Acme';
      expect((await s.http.ask(`GET ${path}`)).body).toMatchObject({ state: 'open', reason: 'revoked key' });
      await s.result(await submit(s, 'other', { tenant: 'shop' }, 'guarded'));
      expect(s.effects).toEqual(['other']);
      await s.http.ask(`POST ${path}/close`, { body: { reason: 'new key' } });
      await untilCompleted(s, 'deferred');
      expect(await s.client.task(s.notes.deferred!)).toMatchObject({ failed_attempts: 0 });
    },
  },
  {
    name: 'tasks behind the head of an order key',
    async arrange(s) {
      await submit(s, 'head', { orderKey: 'chat:42', requiresApproval: true });
      await submit(s, 'second', { orderKey: 'chat:42' });
      await submit(s, 'third', { orderKey: 'chat:42', priority: 'P0' });
    },
    async check(s) {
      await submit(s, 'fourth', { orderKey: 'chat:42' });
      await s.client.approve(s.notes.head!);
      await untilCompleted(s, 'fourth');
      expect(s.effects).toEqual(['head', 'second', 'third', 'fourth']);
    },
  },
  {
    name: 'a debounced task',
    async arrange(s) {
      for (const name of ['first', 'second']) await submit(s, name, { unique: { key: 'pr-42', debounceMs: DAY_MS } });
    },
    async check(s) {
      expect(await submit(s, 'third', { unique: { key: 'pr-42', debounceMs: DAY_MS } })).toBe(s.notes.first);
      expect(await s.client.task(s.notes.first!)).toMatchObject({ merged: 2, parameters: s.job('third') });
    },
  },
  {
    name: "a backlog that waits for an agent, under its tenant's limit",
    async arrange(s) {
      await s.client.tenants.create({ name: 'stark', concurrency: 1 });
      for (const name of ['first', 'second', 'third']) await submit(s, name, { tenant: 'stark' }, 'queued');
      await s.untilStatus('dispatched', s.notes.first);
      await s.untilStatus('limited', s.notes.third);
    },
    async check(s) {
      await untilCompleted(s, 'third');
      expect(s.effects).toEqual(['first', 'second', 'third']);
      expect(await s.client.limits.get('tenant:stark')).toMatchObject({ concurrency: 1, in_use: 0, waiting: 0 });
    },
  },
  {
    name: 'tasks with a limit that a paused queue withholds',
    async arrange(s) {
      await s.client.limits.set('printer', { concurrency: 1 });
      await s.http.ask('POST /api/v1/queues/paused/pause', { body: {} });
      for (const name of ['first', 'second']) await submit(s, name, { limits: ['printer'] }, 'paused');
    },
    async check(s) {
      await submitCompleted(s, 'other', { limits: ['printer'] });
      await s.http.ask('POST /api/v1/queues/paused/resume', { body: {} });
      await untilCompleted(s, 'first', 'second');
      expect(s.effects).toEqual(['other', 'first', 'second']);
    },
  },
  {
    name: 'the idempotency key of a merged submission',
    async arrange(s) {
      await submit(s, 'first', { unique: { key: 'pr-43' }, requiresApproval: true });
      await submit(s, 'merged', { unique: { key: 'pr-43' }, idempotencyKey: 'push 2' });
    },
    async check(s) {
      await s.client.approve(s.notes.first!);
      await untilCompleted(s, 'first');
      const again = await submit(s, 'merged', { unique: { key: 'pr-43' }, idempotencyKey: 'push 2' });
      expect([await s.result(again), s.effects]).toEqual(['first done', ['first']]);
    },
  },
];
