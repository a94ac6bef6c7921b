// Contract tests for every WorkflowStore, in memory, on Redis and on PostgreSQL.
import * as fc from 'fast-check';
import { readReceipt, writeReceipt } from '../../../../src/core/workflows/histories/receipts.js';
import { applyChange, type KeptWorkflow } from '../../../../src/core/workflows/histories/rules.js';
import { type Change, MAX_BYTES, type WorkflowStore } from '../../../../src/core/workflows/histories/store.js';

export interface WorkflowStoreWorld {
  readonly store: WorkflowStore;
  now(): number;
  pass(ms: number): void;
  /** Everything that is stored for workflows. */
  stored(): Promise<readonly string[]>;
  close(): Promise<void>;
}

const creates = { type: 'ship', hasTask: true, ifExists: 'write' } as const;
const writing = (change: Change): Change => ({ creates, ...change });

export function testWorkflowStore(make: () => Promise<WorkflowStoreWorld>): void {
  let world: WorkflowStoreWorld;
  let store: WorkflowStore;
  beforeAll(async () => {
    world = await make();
    store = world.store;
  });
  afterAll(() => world.close());
  const texts = async (id: string) => (await store.log(id, 0, 100)).map(({ text }) => text);

  it('stores a workflow and its log as written', async () => {
    const state = { 'risk 🐎': 0.3, list: ['a'] };
    const entries = ['{"kind":"step","name":"Ünïcode\\n 🐎"}', '{"kind":"sleep"}'];
    const set = { state, doing: { 'next "step"': 5 }, agents: ['ann'], undo: 'w-undo' };
    const written = await store.write('w', writing({ token: 7, batch: 1, entries, set }));
    const at = world.now();
    const workflow = {
      id: 'w',
      type: 'ship',
      hasTask: true,
      status: 'running',
      token: 7,
      doing: { 'next "step"': 5 },
      state,
      version: 1,
      agents: ['ann'],
      entries: 2,
      bytes: Buffer.byteLength(entries.join('')),
      pauses: 0,
      isPaused: false,
      undo: 'w-undo',
      startedAt: at,
      updatedAt: at,
    };
    expect(written).toEqual({ outcome: 'written', workflow });
    expect(await store.find('w')).toEqual(workflow);
    expect(await store.log('w', 0, 10)).toEqual(entries.map((text, i) => ({ number: i + 1, at, text })));
    expect(await store.log('w', 1, 10)).toEqual([{ number: 2, at, text: entries[1] }]);
    expect(await store.log('w', 2, 10)).toEqual([]);
    expect(await store.find('unknown')).toBeUndefined();
    expect(await store.write('unknown', { entries: ['1'] })).toEqual({ outcome: 'unknown' });
    expect(await store.write('w', { creates: { ...creates, ifExists: 'refuse' } })).toEqual({ outcome: 'exists' });
  });

  it('finds those of many ids that exist', async () => {
    const ids = Array.from({ length: 350 }, (_, i) => `many-${i}`);
    const stored = [ids[0]!, ids[349]!];
    for (const id of stored) await store.write(id, writing({}));
    const found = (await store.findMany(ids)).toSorted((a, b) => (a.id < b.id ? -1 : 1));
    expect(found).toEqual(await Promise.all(stored.map((id) => store.find(id))));
    expect(await store.findMany([])).toEqual([]);
    for (const id of stored) await store.delete(id);
  });

  it('rejects an older attempt, and writes each batch of an attempt once', async () => {
    await store.write('fenced', writing({ token: 5 }));
    await store.write('fenced', { token: 5, batch: 1, entries: ['1'] });
    expect(await store.write('fenced', { token: 5, batch: 1, entries: ['1'] })).toMatchObject({ outcome: 'written' });
    await store.write('fenced', { token: 5, batch: 2, entries: ['2'] });
    expect(await store.write('fenced', { token: 5, batch: 1, entries: ['x'] })).toEqual({ outcome: 'stale' });
    expect(await store.write('fenced', { token: 4, batch: 9, entries: ['x'] })).toEqual({ outcome: 'stale' });
    await store.write('fenced', writing({ token: 6 }));
    expect(await store.write('fenced', { token: 5, batch: 3, entries: ['x'] })).toEqual({ outcome: 'stale' });
    await store.write('fenced', { token: 6, batch: 1, entries: ['3'] });
    expect(await texts('fenced')).toEqual(['1', '2', '3']);
    await store.write('fenced', { isFence: true, entries: ['4'] });
    expect(await store.write('fenced', { token: 6, batch: 2, entries: ['x'] })).toEqual({ outcome: 'stale' });
    await store.write('fenced', { token: 7, batch: 1, entries: ['5'] });
    expect(await texts('fenced')).toEqual(['1', '2', '3', '4', '5']);
  });

  it('changes the state only without a concurrent change, and counts pauses', async () => {
    await store.write('both', writing({ set: { state: { n: 1 } } }));
    const changes = [2, 3].map((n) => store.write('both', { version: 1, set: { state: { n } } }));
    expect((await Promise.all(changes)).map(({ outcome }) => outcome).sort()).toEqual(['changed', 'written']);
    for (const isPaused of [true, true, false, true]) await store.write('both', { set: { isPaused } });
    expect(await store.find('both')).toMatchObject({ version: 2, pauses: 2, isPaused: true });
  });

  it('stores nothing of a change that requires a workflow which has not completed', async () => {
    const { store } = world;
    const creates = { type: 'chat', hasTask: true, ifExists: 'write' } as const;
    const post = async (once: string) =>
      (await store.write('chat', { once, entries: [once], unlessCompleted: true })).outcome;
    await store.write('chat', { creates });
    expect(await post('a')).toBe('written');
    await store.write('chat', { set: { status: 'completed' } });
    expect([await post('a'), await post('b')]).toEqual(['repeated', 'completed']);
    await store.write('chat', { set: { status: 'running' } });
    expect(await post('b')).toBe('written');
    expect((await store.log('chat', 0, 10)).map(({ text }) => text)).toEqual(['a', 'b']);
  });

  it('keeps the receipt of a message for one of two callers, and does not list it', async () => {
    const { store } = world;
    const unused = await readReceipt(store, ['message']);
    expect([await writeReceipt(store, unused, 'a'), await writeReceipt(store, unused, 'b')]).toEqual([true, false]);
    expect((await readReceipt(store, ['message'])).workflow).toBe('a');
    expect((await store.list({ limit: 100 })).found.map(({ id }) => id)).not.toContain(unused.id);
  });

  it('reports whether a key was used without consuming it, if the version differs', async () => {
    const { store } = world;
    await store.write('probed', { creates: { type: 'chat', hasTask: true, ifExists: 'write' }, once: 'a' });
    const probe = async (once: string) => (await store.write('probed', { once, version: -1 })).outcome;
    expect([await probe('a'), await probe('b'), await probe('b')]).toEqual(['repeated', 'changed', 'changed']);
  });

  it('changes the state once, also if the call is sent again', async () => {
    await store.write('again', writing({ token: 1, set: { state: { n: 1 } } }));
    const change = { token: 1, batch: 1, version: 1, entries: ['1'], set: { state: { n: 2 } } };
    for (let sent = 0; sent < 2; sent++)
      expect(await store.write('again', change)).toMatchObject({ outcome: 'written', workflow: { version: 2 } });
    expect(await texts('again')).toEqual(['1']);
  });

  it("rejects entries beyond the log's limit", async () => {
    const large = 'x'.repeat(MAX_BYTES / 128);
    await store.write('large', writing({}));
    for (let i = 0; i < 128; i++) await store.write('large', { entries: [large] });
    expect(await store.write('large', { entries: ['y'] })).toEqual({ outcome: 'full' });
    let read = 0;
    for (let some = 1; some > 0; read += some) some = (await store.log('large', read, 100)).length;
    expect(read).toBe(128);
    await store.delete('large');
  });

  it('lists the newest first, page by page, and deletes completely', async () => {
    for (const id of ['l1', 'l2', 'l3']) {
      world.pass(10);
      await store.write(id, writing({ creates: { ...creates, type: id === 'l2' ? 'other' : 'listed' } }));
    }
    const first = await store.list({ limit: 2 });
    expect(first.found.map(({ id }) => id)).toEqual(['l3', 'l2']);
    const second = await store.list({ limit: 1, after: first.next! });
    expect(second.found.map(({ id }) => id)).toEqual(['l1']);
    expect((await store.list({ limit: 3, type: 'listed' })).found.map(({ id }) => id)).toContain('l1');
    await store.write('l1', { set: { status: 'completed' } });
    await store.write('l3', { set: { status: 'failed' } });
    await store.write('l3', { set: { status: 'running' } });
    const underway = await store.underway();
    expect([underway.get('listed'), underway.get('other')]).toEqual([1, 1]);
    expect((await store.unfinished()).map(({ id }) => id)).toEqual(expect.arrayContaining(['l2', 'l3']));
    world.pass(60_000);
    const due = (await store.due(100)).map(({ id }) => id);
    expect(due).toEqual(expect.arrayContaining(['w', 'l1', 'l2', 'l3']));
    expect(await store.due(100)).toEqual([]);
    await store.scheduleCheck('l1', world.now() + 100);
    world.pass(100);
    expect((await store.due(100)).map(({ id }) => id)).toEqual(['l1']);
    for (const id of due) await store.delete(id);
    expect(await store.list({ limit: 10 })).toEqual({ found: [] });
    expect(await world.stored()).toEqual([]);
  });

  it('returns a workflow to managers early if a change requests that, but never later', async () => {
    await store.write('soon', writing({}));
    await store.write('soon', { checkInMs: 50 });
    await store.write('soon', { checkInMs: 5000 });
    expect(await store.due(100)).toEqual([]);
    world.pass(50);
    expect((await store.due(100)).map(({ id }) => id)).toEqual(['soon']);
    await store.delete('soon');
  });

  it('starts a hidden workflow when it is listed', async () => {
    await store.write('late', { creates: { ...creates, isHidden: true } });
    world.pass(10);
    await store.write('early', writing({}));
    world.pass(10);
    expect(await store.write('late', writing({}))).toMatchObject({ workflow: { startedAt: world.now() } });
    expect((await store.list({ limit: 10 })).found.map(({ id }) => id)).toEqual(['late', 'early']);
    await Promise.all([store.delete('late', world.now()), store.delete('early')]);
    expect(await world.stored()).toEqual([]);
  });

  it('matches rules.ts', async () => {
    const small = fc.integer({ min: 0, max: 3 });
    const maybe = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined });
    const change = fc.record(
      {
        token: small,
        batch: fc.integer({ min: 1, max: 3 }),
        version: small,
        isFence: fc.boolean(),
        owner: fc.constantFrom(5, 5, 5, 6),
        once: fc.constantFrom('a', 'b'),
        unlessCompleted: fc.boolean(),
        forgets: fc.subarray(['a', 'b']),
        entries: fc.array(fc.constantFrom('1', '"ü"'), { maxLength: 2 }),
        set: fc.record(
          {
            state: fc.dictionary(fc.constantFrom('a', 'b'), small),
            isPaused: fc.boolean(),
            status: fc.constantFrom('running' as const, 'completed' as const),
            undo: fc.constantFrom('', 'u'),
            owner: fc.constantFrom(5, 6),
            isUnread: fc.constantFrom(true, null),
            ended: fc.constantFrom({ as: 'cancelled', at: 1_800_000_000_000 }, null),
          },
          { requiredKeys: [] },
        ),
        creates: maybe(
          fc.constantFrom(
            { ...creates },
            { ...creates, type: 'handler', isHidden: true },
            { ...creates, ifExists: 'refuse' as const },
          ),
        ),
      },
      { requiredKeys: [] },
    );
    let run = 0;
    const agrees = async (changes: readonly object[]) => {
      const id = `random-${run++}`;
      let kept: KeptWorkflow | undefined;
      const keys = new Set<string | undefined>();
      for (const each of changes as Change[]) {
        const { batch, ...rest } = each;
        const given: Change = batch === undefined || each.token === undefined ? rest : each;
        const expected = applyChange(id, kept, given, world.now(), keys.has(given.once));
        kept = expected.kept ?? kept;
        if (expected.kept !== undefined) {
          for (const key of given.forgets ?? []) keys.delete(key);
          if (given.once !== undefined) keys.add(given.once);
        }
        expect(await store.write(id, given)).toEqual(expected.answer);
      }
      const isListed = kept !== undefined && kept.workflow.isHidden !== true;
      expect((await store.list({ limit: 10 })).found).toEqual(isListed ? [kept!.workflow] : []);
      const isRunning = isListed && kept!.workflow.status === 'running';
      expect([...(await store.underway())]).toEqual(isRunning ? [[kept!.workflow.type, 1]] : []);
      expect(await store.unfinished()).toEqual(isRunning ? [{ id, openedAt: kept!.workflow.startedAt }] : []);
      await store.delete(id, world.now() - 1);
      expect(await store.find(id)).toEqual(kept?.workflow);
      await store.delete(id, world.now());
      expect(await world.stored()).toEqual([]);
    };
    await fc.assert(fc.property(fc.array(change, { maxLength: 12 }), agrees), { numRuns: 60 });
  });
}
