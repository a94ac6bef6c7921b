// Adding PostgreSQL to an installation that has run on Redis alone loses nothing and repeats no step.
import { Annotation, interrupt, START, StateGraph } from '@langchain/langgraph';
import type { Client } from '../../../../src/app/client/client.js';
import { serve } from '../../../../src/app/client/serve.js';
import { capability, workflow } from '../../../../src/index.js';
import { graphCapability } from '../../../../src/integrations/langgraph/index.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type Settings, type World, world } from '../../../support/world.js';

let effects: string[] = [];
const effect = (name: string): string => {
  effects.push(name);
  return name;
};

const offers = [
  workflow('order', async (input, flow) => {
    const { name } = input as { name: string };
    await flow.step('reserve', () => effect(`reserve ${name}`));
    const card = await flow.event('paid');
    await flow.step('ship', () => effect(`ship ${name}`));
    return card;
  }),
  capability('plain').handle(async (_, context) => {
    await context.approval('draft');
    await context.once('draft', () => effect('draft'));
    await context.approval('publish');
    return effect('publish');
  }),
  graphCapability(
    'graph',
    new StateGraph(Annotation.Root({ plan: Annotation<string>, verdict: Annotation<string> }))
      .addNode('think', () => ({ plan: effect('think') }))
      .addNode('ask', () => ({ verdict: interrupt('Verdict?') }))
      .addEdge(START, 'think')
      .addEdge('think', 'ask')
      .compile(),
  ),
];

describeWithPostgres('adding PostgreSQL', () => {
  let w: World;
  let withPostgres: Settings;
  let manager: Awaited<ReturnType<typeof serve>> | undefined;
  beforeEach(async () => {
    effects = [];
    w = await world();
    withPostgres = { MUSTER_POSTGRES_URL: await postgresUrl() };
  });
  afterEach(async () => {
    await manager?.stop();
    await w.close();
  });

  async function startManager(settings: Settings): Promise<void> {
    await manager?.stop();
    manager = await serve({ settings: { ...w.settings, ...settings } });
  }
  async function suspended(client: Client, type: string, name = ''): Promise<string> {
    const { id } = await client.submit(type, { name });
    await eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
    return id;
  }
  async function pay(client: Client, id: string): Promise<void> {
    await client.workflows.send(id, 'paid', 'visa');
    expect(await client.result(id)).toBe('visa');
  }
  const listed = async (client: Client) => (await client.workflows.list()).map((one) => one.workflow_id);
  const keysInRedis = async () => (await w.storedKeys()).filter((key) => /^[^:]+:(workflow|graph)/.test(key));
  /** The world's own client has no PostgreSQL, so a manager would wait for it. */
  async function archive({ instance }: Client, ids: readonly string[]): Promise<void> {
    const store = instance.ports.archives![0]!;
    while (await store.watchEnds(600_000, 0));
    while (!(await store.checkMarks()));
    await eventually(
      () => store.moveDue(0).then(() => Promise.all(ids.map((id) => store.holds(id)))),
      (held) => !held.includes(false),
    );
  }
  async function expire(client: Client): Promise<void> {
    await startManager({ ...withPostgres, MUSTER_RETENTION_MS: 1000 });
    await eventually(keysInRedis, (keys) => keys.length === 0);
    await eventually(
      () => listed(client),
      (ids) => ids.length === 0,
    );
  }

  it('resumes what waits, keeps what has ended, and deletes both when their retention ends', async () => {
    await startManager({});
    await w.join('ann', offers);
    const ended = await suspended(w.client, 'order', 'ended');
    await pay(w.client, ended);
    const timeline = await w.client.workflows.steps(ended);
    const waiting = await suspended(w.client, 'order', 'waiting');
    const plain = await suspended(w.client, 'plain');
    await w.client.approve(plain);
    await eventually(
      () => w.client.approvals(),
      (all) => all.some(({ approvals }) => approvals.includes('publish')),
    );
    const graph = await suspended(w.client, 'graph');
    await w.endMembers();

    await startManager(withPostgres);
    await w.join('ann', offers, {}, withPostgres);
    const client = await w.connect('client', withPostgres);
    const later = await suspended(client, 'order', 'later');
    expect((await keysInRedis()).filter((key) => key.includes(later))).toEqual([]);
    expect(await client.instance.ports.workflows.underway()).toEqual(new Map([['order', 2]]));
    await Promise.all([pay(client, waiting), pay(client, later)]);
    await Promise.all([client.approve(plain, { key: 'publish' }), client.approve(graph, { note: 'safe' })]);
    expect(await client.result(plain)).toBe('publish');
    expect(await client.result(graph)).toMatchObject({ plan: 'think', verdict: 'safe' });
    const ofOrders = ['ended', 'waiting', 'later'].flatMap((name) => [`reserve ${name}`, `ship ${name}`]);
    expect(effects.sort()).toEqual([...ofOrders, 'draft', 'publish', 'think'].sort());

    await archive(client, [ended, waiting, later, plain, graph]);
    expect(await listed(client)).toEqual([later, waiting, ended]);
    expect(await client.workflows.steps(ended)).toEqual(timeline);
    const names = async (id: string) => (await client.workflows.steps(id)).map(({ name }) => name);
    expect(await names(waiting)).toEqual(timeline.map(({ name }) => name));
    await expire(client);
  });

  it('resumes a workflow that was submitted with PostgreSQL and begun by an agent without it', async () => {
    // Creates the queues, since no manager runs.
    await (await w.join('ann', offers)).stop();
    const client = await w.connect('client', withPostgres);
    // The agent joins afterwards: a history that has already begun in Redis gets no submission in PostgreSQL.
    const { id } = await client.submit('order', { name: 'mixed' });
    const old = await w.join('ann', offers);
    await eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
    expect(await client.instance.ports.workflows.submissions!.find(id)).toBeDefined();
    await old.stop();
    await startManager(withPostgres);
    await w.join('ben', offers, {}, withPostgres);
    await pay(client, id);
    expect(await listed(client)).toEqual([id]);
    await expire(client);
    expect(await client.instance.ports.workflows.submissions!.find(id)).toBeUndefined();
    expect(effects).toEqual(['reserve mixed', 'ship mixed']);
  });

  it('pages through the workflows of both stores in order, and prefers PostgreSQL if both have an id', async () => {
    const client = await w.connect('client', withPostgres);
    const made = [];
    for (const [i, where] of [...'rrprpppprrrprp'].entries()) {
      const { workflows } = where === 'r' ? w.client : client;
      made.push(await workflows.createWorkflow(i % 3 === 0 ? 'rare' : 'common', { id: `w-${10 + i}` }));
    }
    await w.client.workflows.createWorkflow('common', { id: 'w-12', state: { isStale: true } });
    expect(await client.workflows.getState('w-12')).toEqual(made[2]);
    made.reverse();
    for (const type of [undefined, 'rare', 'common'])
      for (const limit of [1, 2, 3, 5, 100]) {
        const ids: string[] = [];
        let after: { id: string; openedAt: number } | undefined;
        do {
          const page = await client.instance.ports.workflows.list({
            limit,
            ...(type && { type }),
            ...(after && { after }),
          });
          expect(page.found.length).toBeLessThanOrEqual(limit);
          ids.push(...page.found.map(({ id }) => id));
          after = page.next;
        } while (after !== undefined);
        expect(ids).toEqual(made.filter((one) => one.type === (type ?? one.type)).map((one) => one.workflow_id));
      }
  });
});
