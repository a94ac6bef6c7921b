// Contract tests for every GraphStore. test/integrations/langgraph/ covers what LangGraph.js expects of it.
import type { CheckpointName, GraphStore } from '../../../../src/integrations/langgraph/graphs/store.js';

export interface GraphStoreWorld {
  readonly store: GraphStore;
  pass(ms: number): void | Promise<void>;
  /** Everything that is stored. */
  stored(): Promise<readonly string[]>;
  close(): Promise<void>;
}

export const RETENTION_MS = 60_000;

export function testGraphStore(make: () => Promise<GraphStoreWorld>): void {
  let world: GraphStoreWorld;
  let store: GraphStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const at = (id: string, namespace = ''): CheckpointName => ({ thread: 'talk', namespace, id });
  const put = (name: CheckpointName, token?: number) =>
    store.put(
      name,
      { text: `of ${name.id}`, uses: ['a 1'], values: { 'a 1': '{"text":"Ünïcode 🐎 \\u0000"}' } },
      token,
    );
  const idsOf = async (query: Parameters<GraphStore['list']>[1]) =>
    (await store.list('talk', query)).map(({ namespace, id }) => `${namespace}/${id}`);

  it('returns a checkpoint with its values, including those stored by earlier checkpoints', async () => {
    await put(at('1'));
    await store.put(at('2'), { text: 'of 2', uses: ['a 1', 'b 2', 'never 3'], values: { 'b 2': '7' } });
    const newest = { ...at('2'), text: 'of 2', values: { 'a 1': '{"text":"Ünïcode 🐎 \\u0000"}', 'b 2': '7' } };
    expect(await store.find('talk', '')).toEqual({ ...newest, writes: [] });
    expect(await store.find('talk', '', '1')).toMatchObject({ id: '1', text: 'of 1' });
    expect(await store.find('talk', '', '3')).toBeUndefined();
    expect(await store.find('talk', 'inner')).toBeUndefined();
    expect(await store.find('other', '')).toBeUndefined();
  });

  it('keeps the first ordinary write and the last special write', async () => {
    await put(at('1'));
    await store.write(at('1'), [
      { task: 'n', number: 0, text: 'first' },
      { task: 'n', number: -1, text: 'failed' },
    ]);
    await store.write(at('1'), [
      { task: 'n', number: 0, text: 'second' },
      { task: 'n', number: -1, text: 'failed again' },
      { task: 'm', number: 10, text: 'other' },
    ]);
    const { writes } = (await store.find('talk', ''))!;
    expect([...writes].sort((a, b) => a.number - b.number)).toEqual([
      { task: 'n', number: -1, text: 'failed again' },
      { task: 'n', number: 0, text: 'first' },
      { task: 'm', number: 10, text: 'other' },
    ]);
  });

  it('lists the newest first, in pages', async () => {
    for (const id of ['1', '2', '3']) await put(at(id));
    for (const id of ['1', '4']) await put(at(id, 'inner'));
    await put(at('5', 'inner|deep'));
    expect(await idsOf({ limit: 10 })).toEqual(['inner|deep/5', 'inner/4', 'inner/1', '/3', '/2', '/1']);
    expect(await idsOf({ limit: 3, after: at('4', 'inner') })).toEqual(['inner/1', '/3', '/2']);
    expect(await idsOf({ limit: 10, namespace: 'inner' })).toEqual(['inner/4', 'inner/1']);
    expect(await idsOf({ limit: 1, namespace: '', before: '3' })).toEqual(['/2']);
    expect(await idsOf({ limit: 10, before: '2' })).toEqual(['inner/1', '/1']);
  });

  it('rejects writes from an older attempt once a newer attempt has started', async () => {
    expect(await store.open('talk', 'review 1', 100)).toBe('open');
    expect(await put(at('1'), 100)).toBe(true);
    expect(await store.open('talk', 'review 1', 200)).toBe('open');
    expect(await put(at('2'), 100)).toBe(false);
    expect(await store.write(at('1'), [{ task: 'n', number: 0, text: 'late' }], 100)).toBe(false);
    expect(await store.open('talk', 'review 1', 100)).toBe('stale');
    expect(await store.find('talk', '')).toMatchObject({ id: '1', writes: [] });
    expect(await put(at('2'), 200)).toBe(true);
    expect(await put(at('3'))).toBe(true);
  });

  it('reports which graph started a thread', async () => {
    await store.open('talk', 'review 1', 100);
    expect(await store.open('talk', 'review 2', 200)).toEqual({ graph: 'review 1' });
    expect(await put(at('1'), 100)).toBe(true);
  });

  it('deletes a thread after the retention time without a write', async () => {
    await put(at('1'));
    await world.pass(RETENTION_MS - 1000);
    await store.write(at('1'), [{ task: 'n', number: 0, text: 'x' }]);
    await world.pass(RETENTION_MS - 1000);
    expect(await store.sweep(10)).toEqual({ examined: 0, ofTasks: [] });
    await world.pass(2000);
    expect(await store.sweep(10)).toEqual({ examined: 1, ofTasks: [] });
    expect(await world.stored()).toEqual([]);
  });

  it('reviews threads that are not due, and keeps the time of their last write', async () => {
    await put(at('1'));
    await store.open('task', 'review 1', 100);
    await world.pass(RETENTION_MS - 1000);
    const review = async (onlyLists: boolean): Promise<string[]> => {
      const ofTasks: string[] = [];
      for await (const page of store.review(onlyLists)) ofTasks.push(...page);
      return ofTasks;
    };
    expect(await review(false)).toEqual(['task']);
    await world.pass(2000);
    await review(true);
    expect(await store.threads(0, 10)).toHaveLength(2);
    await review(false);
    expect(await store.threads(0, 10)).toEqual(['task']);
  });

  it('stores values ahead of their checkpoint', async () => {
    await store.put(at(''), { text: '', uses: [], values: { a: 'early' } });
    expect([await store.find('talk', ''), await store.list('talk', { limit: 5 })]).toEqual([undefined, []]);
    await store.put(at('1'), { text: 'one', uses: ['a'], values: {} });
    expect(await store.find('talk', '')).toMatchObject({ id: '1', values: { a: 'early' } });
  });

  it('lists the threads whose names have a prefix', async () => {
    for (const thread of ['a\x1f1', 'a\x1f2', 'a', 'ab\x1f1', '\x1fa'])
      await store.put({ thread, namespace: '', id: '1' }, { text: '', uses: [], values: {} });
    const found: string[] = [];
    for await (const page of store.startingWith('a\x1f')) found.push(...page);
    expect(found.sort()).toEqual(['a\x1f1', 'a\x1f2']);
  });

  it('leaves the deletion of task threads to the caller', async () => {
    await store.open('talk', 'review 1', 100);
    await put(at('1'), 100);
    await world.pass(RETENTION_MS + 1000);
    expect(await store.sweep(10)).toEqual({ examined: 1, ofTasks: ['talk'] });
    await store.keep('talk', 5000);
    expect(await store.sweep(10)).toEqual({ examined: 0, ofTasks: [] });
    await world.pass(6000);
    expect(await store.sweep(10)).toEqual({ examined: 1, ofTasks: ['talk'] });
    await store.delete('talk');
    await store.keep('talk', 5000);
    expect(await world.stored()).toEqual([]);
  });

  it('lists threads by latest write, and deletes a thread with all its data', async () => {
    for (const thread of ['a', 'b', 'talk']) {
      await store.put({ thread, namespace: '', id: '1' }, { text: '', uses: [], values: {} });
      await world.pass(10);
    }
    expect(await store.threads(0, 2)).toEqual(['talk', 'b']);
    expect(await store.threads(2, 2)).toEqual(['a']);
    await store.delete('b');
    expect(await store.threads(0, 10)).toEqual(['talk', 'a']);
    expect(await store.find('b', '')).toBeUndefined();
  });
}
