// Handlers for stores.full.test.ts. Each uses a feature and reads back what it stored. A failed call may fail the attempt,
// but the task must end with the same result.

import type { Stores } from '../../src/app/stores.js';
import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { throughOutages } from '../../src/core/workflows/engine/outage.js';
import type { Context } from '../../src/index.js';
import type { Self } from '../../src/interfaces/testing/index.js';
import { beginReplay } from '../../src/modules/dead-letters/replays/begin.js';
import { addAnswered, named } from '../integrations/chat/conversations/stored.js';

export interface Scenario {
  readonly title: string;
  /** The stores whose calls fail. */
  readonly stores: readonly (keyof Stores)[];
  readonly handle: (context: Context, self: Self) => Promise<unknown>;
  readonly result: unknown;
}

const heardBy = new WeakMap<Self, unknown[]>();

/** Polls on virtual time. The simulation reports a task that never ends. */
async function until(self: Self, isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await self.sleep(500);
}

export const SCENARIOS: readonly Scenario[] = [
  {
    title: 'a call outlasts an outage whose wait cannot be recorded',
    stores: ['outageWaits'],
    handle(context) {
      let calls = 0;
      return throughOutages(context.client.instance, context.signal, () =>
        ++calls < 8 ? Promise.reject(StoreUnavailable('it restarts')) : 'reserved',
      );
    },
    result: 'reserved',
  },
  {
    title: 'an unknown id stays unknown while the relays cannot be listed',
    stores: ['relays'],
    async handle({ client }) {
      const codes = new Set<unknown>();
      for (let n = 0; n < 5; n++) codes.add(await client.result(`unknown-${n}`).catch(({ code }) => code));
      return [...codes];
    },
    result: ['TASK_NOT_FOUND'],
  },
  {
    title: 'a session records each change once',
    stores: ['sessions'],
    async handle({ client }) {
      const session = await client.sessions.start('slow', { context: { updates: 0 } });
      if (await session.claim('when')) await session.release('when');
      await session.claim('why');
      const guess = await session.post({
        category: 'hypothesis',
        content: 'no index',
        confidence: 0.5,
        answers: 'why',
      });
      await session.validate(guess, {
        holds: true,
        content: 'it scans',
        confidence: 1,
        evidence: [{ source: 'database' }],
      });
      await session.update(({ updates }) => ({ updates: Number(updates) + 1 }));
      const action = await session.propose({ type: 'query', target: 'database' });
      await session.finish(action.id, { result: 'done' });
      await session.complete({ outcome: 'found' });
      const { context, state } = await session.read();
      const { findings } = await session.findings();
      const { actions } = await session.actions();
      return [context, state, findings.length, actions.map(({ status }) => status)];
    },
    result: [{ updates: 1 }, 'completed', 2, ['completed']],
  },
  {
    title: 'an ordered subscription handles each event once',
    stores: ['subscriptions'],
    async handle({ client }, self) {
      // A later attempt does not publish again.
      const heard = heardBy.get(self) ?? [];
      heardBy.set(self, heard);
      const options = { durable: 'orders', concurrency: 1, replace: true };
      const subscription = await client.subscribe('order.*', ({ data }) => void heard.push(data), options);
      try {
        for (const n of [1, 2]) await client.publish('order.paid', n);
        await until(self, async () => heard.length >= 2);
      } finally {
        await subscription.cancel();
      }
      return heard;
    },
    result: [1, 2],
  },
  {
    title: 'a thread stores each message once',
    stores: ['threads'],
    async handle({ client }) {
      const thread = await client.threads.open('Release', { with: ['ben'] });
      await thread.send('one');
      await thread.send('two');
      await thread.close();
      return [(await client.threads.list()).length, (await thread.messages()).map(({ text }) => text)];
    },
    result: [1, ['one', 'two']],
  },
  {
    title: 'a conversation stores each turn once',
    stores: ['conversations'],
    async handle({ client }) {
      for (const task of ['t1', 't2']) await addAnswered(client.instance.ports.conversations, named('c'), task);
      return (await client.conversations.get('c'))?.items.map(({ task, state }) => `${task} ${state}`);
    },
    result: ['t1 completed', 't2 completed'],
  },
  {
    title: 'votes are decided or expire',
    stores: ['votes'],
    async handle({ client: { votes }, vote }) {
      const merge = await votes.open('Merge?', { voters: ['ann'] });
      await votes.cast(merge, { choice: 'yes' });
      const deploy = await votes.open('Deploy?', { voters: ['ben'], timeoutMs: 2000 });
      return [(await votes.result(merge)).decision, (await vote(deploy)).decision, (await votes.list()).length];
    },
    result: ['approved', 'expired', 2],
  },
  {
    title: 'a sync point counts each party once',
    stores: ['syncs'],
    handle: async ({ client: { coordination } }) => [
      await coordination.sync('any', { parties: ['ann', 'ben'], atLeast: 1 }),
      (await coordination.sync('all', { parties: ['ann', 'ben'], timeoutMs: 1000 })) ?? 'expired',
    ],
    result: [['ann'], 'expired'],
  },
  {
    title: 'artifacts and large results can be read',
    stores: ['blobIndex', 'blobStore'],
    async handle({ artifact, client, id, subtask }) {
      const bytes = await client.artifacts.bytes(await artifact('report.txt', 'fine'));
      const large = String(await subtask('large', 'large'));
      return [Buffer.from(bytes).toString(), (await client.artifacts.list(id)).length, large.length];
    },
    result: ['fine', 1, 1_100_000],
  },
  {
    title: 'an event starts one task',
    stores: ['triggers'],
    async handle({ client, once }, self) {
      await client.triggers.set({ name: 'built', when: { topic: 'built' }, task: { capability: 'echo' } });
      await once('publish', () => client.publish('built', {}));
      await until(self, async () => (await client.triggers.get('built'))!.deliveries!.length > 0);
      return (await client.tasks({ capability: 'echo' })).length;
    },
    result: 1,
  },
  {
    title: 'a stored event starts one task after its trigger is corrected',
    stores: ['triggers'],
    async handle({ client, once }, self) {
      const send = { workflow: 'late', inbox: 'paid' };
      await client.triggers.set({ name: 'paid', when: { topic: 'paid' }, task: { capability: 'nobody' }, send });
      await once('publish', () => client.publish('paid', {}));
      await until(self, async () => (await client.tasks({ capability: 'muster-trigger' })).length > 0);
      await client.triggers.set({ name: 'paid', when: { topic: 'paid' }, task: { capability: 'echo' } });
      for (const { id } of await client.tasks({ capability: 'muster-trigger' })) await client.result(id);
      return (await client.tasks({ capability: 'echo' })).length;
    },
    result: 1,
  },
  {
    title: 'a background replay runs a dead task once more',
    stores: ['letters', 'replays', 'journal'],
    async handle({ client, once }, self) {
      const { letters, replays } = client.instance.ports;
      const { id } = await client.submit('dies-once', {}, { idempotencyKey: 'dies', detached: true });
      const replay = await once('replay', async () => {
        await until(self, async () => (await letters.count()) > 0 || (await client.task(id))?.status === 'completed');
        return beginReplay(client.instance, { filter: {} }, 'ann');
      });
      await until(self, async () => (await replays.find(replay))?.endedAt !== undefined);
      return [await client.result(id), await letters.count()];
    },
    result: [2, 0],
  },
  {
    title: 'usage is charged once',
    stores: ['budgets', 'costs'],
    async handle({ client, id, once, spend }) {
      await once('pay', () => spend({ usd: 1 }));
      return (await client.task(id))?.cost;
    },
    result: { usd: 1 },
  },
  {
    title: 'a tenant is created once, and charged once',
    stores: ['tenants', 'apiKeys', 'budgets'],
    async handle({ client, id, once, reserve, subtask }) {
      if ((await client.task(id))?.tenant !== undefined)
        return once('pay', async () => (await reserve({ usd: 1 })).settle());
      await client.tenants.create({ name: 'acme', budget: { usd: 3 } });
      await subtask('pay', 'scenario', {}, { tenant: 'acme' });
      const { spent, reserved } = await client.tenants.get('acme');
      return [spent, reserved];
    },
    result: [{ usd: 1 }, {}],
  },
];
