// Names that belong to a tenant. At defaults 0.2 they were stored without it.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import type { Client } from 'muster';
import { MusterSaver } from 'muster/langgraph';
import type { AfterUpgrade } from './after-upgrade.js';
import { MONTH_MS, type Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const TENANTS = ['wayne', 'wonka'];
const NAME = 'common';

const State = Annotation.Root({
  log: Annotation<string[]>({ reducer: (before, added) => [...before, ...added], default: () => [] }),
});

/** Adds a message to a thread, and resolves to all its messages. */
async function say(checkpointer: MusterSaver, thread_id: string, message: string): Promise<string[]> {
  const graph = new StateGraph(State).addNode('listen', () => ({})).addEdge(START, 'listen');
  return (await graph.compile({ checkpointer }).invoke({ log: [message] }, { configurable: { thread_id } })).log;
}

const sayAs = ({ client }: Stage, tenant: string, message: string): Promise<string[]> =>
  say(new MusterSaver(client, { tenant }), 'of a tenant', `${tenant} ${message}`);

const submitFor = async ({ client, scenario }: Stage, tenant: string): Promise<string> =>
  (await client.submit('handler', { scenario }, { tenant })).id;

/** Runs the handler once for each tenant, and stores its result under the tenant's name. */
const runForEachTenant: Scenario['arrange'] = async (s) => {
  for (const tenant of TENANTS) s.notes[tenant] = JSON.stringify(await s.client.result(await submitFor(s, tenant)));
};

const resultFor = async (s: AfterUpgrade, tenant: string): Promise<unknown> => s.result(await submitFor(s, tenant));

const submitWithKey = (client: Client, s: Stage, tenant: string) =>
  client.submit('work', s.job('order'), { tenant, idempotencyKey: 'owned' });

export const tenantThreads: Scenario = {
  name: 'graph threads of two tenants with one name',
  since: '0.3.0',
  async arrange(s) {
    for (const tenant of TENANTS) await sayAs(s, tenant, 'one');
  },
  async check(s) {
    for (const tenant of TENANTS) expect(await sayAs(s, tenant, 'two')).toEqual([`${tenant} one`, `${tenant} two`]);
  },
};

/** For defaults 0.2. */
export const ownedNames: Scenario = {
  name: 'an idempotency key and a graph thread that are refused to a second tenant',
  since: '0.3.0',
  goneIn: '0.7.0',
  handler: (context) => say(new MusterSaver(context.client), 'owned', context.tenant!),
  async arrange(s) {
    s.notes.id = (await submitWithKey(s.client, s, 'wayne')).id;
    await s.client.result(s.id);
    await s.client.result(await submitFor(s, 'wayne'));
  },
  async check(s) {
    expect((await submitWithKey(s.client, s, 'wayne')).id).toBe(s.id);
    expect(s.effects).toEqual([]);
    const other = await submitWithKey(s.client, s, 'wonka');
    expect([other.id === s.id, await s.result(other.id)]).toEqual([false, 'order done']);
    expect(await resultFor(s, 'wonka')).toEqual(['wonka']);
    await expect(resultFor(s, 'wayne')).rejects.toThrow('{ perTenant: false } to keep sharing');
    expect(await say(new MusterSaver(s.client, { perTenant: false }), 'owned', 'all')).toEqual(['wayne', 'all']);
  },
};

/** For defaults 0.3. */
export const separateNames: Scenario[] = [
  {
    name: 'keys, sessions, schedules and triggers of two tenants with one name',
    since: '0.3.0',
    async handler({ client }, { effect, job }) {
      const { sessions, schedules, triggers } = client;
      const gated = async (options: object) =>
        (await client.task(await client.submit('work', job('gated'), { requiresApproval: true, ...options })))!;
      const task = { capability: 'work' };
      if ((await sessions.get(NAME)) === undefined) await sessions.start(NAME, { topic: effect('session') });
      if ((await schedules.get(NAME)) === undefined) {
        effect('schedule');
        await schedules.add({ name: NAME, every_ms: MONTH_MS, task });
      }
      if ((await triggers.get(NAME)) === undefined) {
        effect('trigger');
        await triggers.set({ name: NAME, when: { capability: 'build' }, task });
      }
      return [
        (await gated({ idempotencyKey: NAME })).id,
        (await gated({ unique: { key: NAME } })).id,
        (await gated({ orderKey: NAME })).order_key,
        (await sessions.get(NAME))!.id,
        (await schedules.get(NAME))!.name,
        (await triggers.get(NAME))!.name,
      ];
    },
    arrange: runForEachTenant,
    async check(s) {
      const recorded = TENANTS.map((tenant) => JSON.parse(s.notes[tenant]!) as string[]);
      expect(recorded[0]!.filter((identity, i) => identity === recorded[1]![i])).toEqual([]);
      for (const [i, tenant] of TENANTS.entries()) expect(await resultFor(s, tenant)).toEqual(recorded[i]);
      expect(s.effects).toEqual([]);
    },
  },
  {
    name: 'graph threads with one name that the handlers of two tenants began',
    since: '0.3.0',
    handler: (context) => say(new MusterSaver(context.client), NAME, context.tenant!),
    arrange: runForEachTenant,
    async check(s) {
      for (const tenant of TENANTS) expect(await resultFor(s, tenant)).toEqual([tenant, tenant]);
    },
  },
];
