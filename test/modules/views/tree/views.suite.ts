// Trees and their events through the SDK and the HTTP API, on either store.
import type { Client } from '../../../../src/app/client/client.js';
import type { TopicEvent } from '../../../../src/core/messaging/events/topics.js';
import { TreeFilter } from '../../../../src/core/tasks/tree-filter.js';
import { readPaths } from '../../../../src/modules/views/tree/paths.js';
import { dial } from '../../../support/event-socket.js';
import { EventReader } from '../../../support/event-source.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';

/** `clientOf`: a client of a fleet that has the OFFERS of research.ts. */
export function testTreeViews(clientOf: () => Client): void {
  let client: Client;
  let http: Caller;
  beforeAll(async () => {
    client = clientOf();
    http = await serving(client);
  });
  afterAll(() => http.stop());

  async function research(mode: string, sources: number) {
    const task = await client.submit('research', { mode, sources });
    await client.outcome(task);
    const tree = (await client.tree(task))!;
    return { task, tree, idOf: (name: string) => tree.nodes.find((node) => node.name === name)!.id };
  }

  it('shows the same tree for every member and run, with costs by task and subtree', async () => {
    const { task, tree, idOf } = await research('plain', 3);
    expect(tree.nodes.map(({ depth, name, cost, subtree }) => [depth, name, cost, subtree.cost])).toEqual([
      [0, 'research', {}, { tokens: 300, usd: 0.2 }],
      [1, 'summarize 1', { tokens: 100 }, { tokens: 100 }],
      [1, 'summarize 2', { tokens: 100 }, { tokens: 100 }],
      [1, 'summarize 3', { tokens: 100 }, { tokens: 100, usd: 0.2 }],
      [2, 'a', { usd: 0.1 }, { usd: 0.1 }],
      [2, 'b', { usd: 0.1 }, { usd: 0.1 }],
    ]);
    expect(tree).toMatchObject({ root: task.id, total: { tasks: 6, states: { completed: 6 } } });
    const [run] = idOf('a').split('.') as [string];
    for (const id of [idOf('summarize 2'), idOf('b'), run]) {
      expect(await client.tree(id)).toEqual(tree);
      expect((await http.ask(`GET /api/v1/tasks/${id}/tree`)).body).toEqual(tree);
    }
    for (const id of ['unknown', `${run}.c`]) {
      expect(await client.tree(id)).toBeUndefined();
      expect((await http.ask(`GET /api/v1/tasks/${id}/tree`)).status).toBe(404);
    }
  });

  it('folds a fan-out over HTTP, and names the task that failed', async () => {
    const { task, idOf } = await research('fail', 12);
    const failed = idOf('summarize 3');
    const { nodes } = (await http.ask(`GET /api/v1/tasks/${task}/tree`)).body;
    expect(nodes[0].folded.tasks).toBe(9);
    const error = { message: expect.stringContaining('the source is empty') };
    expect(nodes).toContainEqual(expect.objectContaining({ id: failed, error: expect.objectContaining(error) }));
    expect((await http.ask(`GET /api/v1/tasks/${task}/tree?all=true`)).body.nodes).toHaveLength(15);

    const path = 'research / summarize 3';
    for (const route of [failed, `${failed}/why`])
      expect((await http.ask(`GET /api/v1/tasks/${route}`)).body.path).toBe(path);
    expect((await http.ask(`GET /api/v1/tasks?run=${failed}`)).body.items).toMatchObject([{ path }]);
    const paths = await readPaths(client.instance.ports.tasks, [task.id, idOf('a'), 'unknown']);
    expect([...paths]).toEqual([[idOf('a'), `${path} / a`]]);
  });

  it('delivers the events of one tree, including later descendants and topics, over every transport', async () => {
    const root = await client.submit('research', { mode: 'plain', sources: 3 }, { requiresApproval: true });
    const followed: TopicEvent[] = [];
    const subscription = await client.subscribe('#', (event) => void followed.push(event), { root });
    const stream = new EventReader(() => `${http.api.url}/api/v1/events?root=${root}&after=0`);
    const socket = await dial(http.api.url, `?root=${root}&after=0`);
    const throttled = await dial(http.api.url, `?root=${root}&pattern=task.completed&every=100`);
    try {
      await research('plain', 3);
      await client.approve(root);
      await client.result(root);
      const ids = (await client.tree(root))!.nodes.map(({ id }) => id).sort();
      const completed = (events: readonly TopicEvent[]) =>
        events.flatMap(({ event, task }) => (event === 'task.completed' ? [task] : [])).sort();
      const transports = (): TopicEvent[][] => [
        followed,
        stream.received.map(({ data }) => JSON.parse(data)),
        socket.said.map(({ data }) => data as TopicEvent),
      ];
      await eventually(
        async () => transports().map(completed),
        (seen) => seen.every(({ length }) => length >= ids.length),
      );
      for (const events of transports()) {
        expect(completed(events)).toEqual(ids);
        const tasks = events.flatMap(({ task, workflow }) => task ?? workflow ?? []);
        expect(tasks.filter((id) => !ids.includes(id as string))).toEqual([]);
        expect(events.filter(({ event }) => event === 'summary.drafted')).toMatchObject([{ root: root.id }]);
        expect(events.filter(({ event }) => event === 'run.submitted')).toHaveLength(1);
        expect(events).toContainEqual(
          expect.objectContaining({ event: 'task.started', root: root.id, step: 'summarize 2' }),
        );
      }
      const newest = (): TopicEvent[] => throttled.said.map(({ data }) => data as TopicEvent);
      await eventually(
        async () => completed(newest()),
        ({ length }) => length > 0,
      );
      expect(ids).toEqual(expect.arrayContaining(completed(newest())));
    } finally {
      stream.stop();
      for (const { socket: open } of [socket, throttled]) open.close();
      await subscription.cancel();
    }
  });

  it('asks the store once per batch of events, and never again about a run that it knows', async () => {
    const { idOf } = await research('plain', 3);
    const { ports, emitter } = client.instance;
    const reads = jest.fn(ports.tasks.runsInTree.bind(ports.tasks));
    const [find, page] = [ports.tasks.find.bind(ports.tasks), ports.tasks.page.bind(ports.tasks)];
    const tasks = { find, page, runsInTree: reads };
    const filter = await TreeFilter.of({ ports: { tasks, clock: ports.clock }, emitter }, idOf('b'));
    const others = Array.from({ length: 200 }, (_, i) => ({ task: `other-${i}` }));
    const events = [{ task: idOf('a') }, { workflow: idOf('research') }, { task: 7 }, { root: 'other' }, ...others];
    for (let round = 0; round < 2; round++)
      expect(await filter.test(events, () => false)).toEqual(events.map((_, i) => i < 2));
    expect(reads).toHaveBeenCalledTimes(1);
  });

  it('refuses an invalid root, and a durable subscription to a tree', async () => {
    for (const options of [{ root: 'no such id' }, { root: 'r', durable: 'd' }])
      await expect(client.subscribe('#', () => undefined, options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    expect((await http.ask('GET /api/v1/events?root=a.b.c')).body.code).toBe('INVALID_INPUT');
  });
}
