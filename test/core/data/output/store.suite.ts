// Contract tests for every OutputStore, together with the task store whose tokens it checks.

import { DISCARDED_FACTOR, MAX_LOG_LINES, sizeOf } from '../../../../src/core/data/output/rules.js';
import type { Author, Change, Channel, OutputStore, ReadQuery, Write } from '../../../../src/core/data/output/store.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import type { TaskStore } from '../../../../src/core/stores.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { eventually } from '../../../support/eventually.js';
import { testSeeds } from '../../../support/seeds.js';
import { aContext, aTask, COMPLETE, DIE } from '../../../support/task-stage.js';

/** Both stores are on the real clock, and a finished task is due for deletion immediately. */
export interface OutputWorld {
  readonly tasks: TaskStore;
  readonly output: OutputStore;
  /** The names of everything that the output store holds, where a test can see that. */
  stored?(): Promise<readonly string[]>;
  close(): Promise<void>;
}

const HOLDER = 'ann-aaaaaa';
const HOUR = 3_600_000;
const items = (segment: string | undefined, ...values: unknown[]): Change => ({
  segment,
  items: values.map((value) => JSON.stringify(value)),
});

export function testOutputStore(open: () => Promise<OutputWorld>): void {
  let w: OutputWorld;
  let batches: number;
  beforeEach(async () => {
    w = await open();
    batches = 0;
  });
  afterEach(() => w.close());

  async function claim(id: string): Promise<Author & { emitted?: true }> {
    const answer = await w.tasks.claim({ id, holder: HOLDER, redelivered: false, deaths: 0, attempt: 0, copy: 0 });
    if (answer.outcome !== 'granted') throw new Error(`${id} is ${answer.outcome}`);
    return answer;
  }
  /** `path`: the tasks above it, from the root down. */
  async function start(id: string, ...path: string[]): Promise<Author> {
    const root = path[0] ?? id;
    const lineage = { parent: path.at(-1), ancestors: path.length > 1 ? path.slice(0, -1) : undefined };
    await w.tasks.submit(aTask(id, path.length > 0 ? { lineage } : {}), aContext({ root, hops: path.length }), 'd');
    return claim(id);
  }
  const settle = ({ id, token }: Author, verdict: Verdict) => w.tasks.settle({ id, token, holder: HOLDER, verdict });
  async function again(author: Author) {
    await settle(author, { do: 'hand_back' });
    return claim(author.id);
  }
  const write = (author: Author, changes: Change[], over: Partial<Write> = {}) =>
    w.output.write({ ...author, channel: 'chunks', batch: ++batches, changes, ...over });
  const page = (id: string, over: Partial<ReadQuery> = {}) =>
    w.output.read({ channel: 'chunks', id, partition: 0, after: 0, since: 0, ...over });
  async function records(id: string, over: Partial<ReadQuery> = {}) {
    const all = [];
    for (let after = over.after ?? 0; ;) {
      const read = await page(id, { ...over, after });
      if (read === 'unknown' || 'goneUntil' in read) throw new Error(JSON.stringify(read));
      all.push(...read.records);
      if (!read.more) return all;
      after = read.next;
    }
  }
  const isGone = async (id: string, over?: Partial<ReadQuery>) => 'goneUntil' in Object(await page(id, over));
  const values = async (id: string, over: Partial<ReadQuery> = {}) =>
    (await records(id, over)).flatMap((record) => ('items' in record ? record.items : []));
  /** Sweeps until `read` gives the expected value, since output is due only after a few ms. */
  const sweptUntil = (retentionMs: number, read: () => Promise<unknown>, expected: unknown) =>
    eventually(
      async () => {
        while (await w.output.sweep(retentionMs));
        return JSON.stringify(await read());
      },
      (text) => text === JSON.stringify(expected),
    );

  it('returns any JSON unchanged, with its segment, step and attempt', async () => {
    const odd = ['a\nb', '\ud800', '', ' ', null, 2 ** 53 - 1, [], {}, { items: '!' }];
    await write(await start('t'), [{ ...items('s', ...odd), step: 'a "step"\n' }]);
    const stored = { last: expect.any(Number), at: expect.any(Number) };
    expect(await records('t')).toEqual([
      { task: 't', items: odd, segment: 's', step: 'a "step"\n', attempt: 1, ...stored },
    ]);
  });

  it.each<Channel>(['chunks', 'logs'])(
    'stores a repeated batch of %s once, even if it arrives late',
    async (channel) => {
      const t = await start('t');
      for (const batch of [1, 1, 2, 1]) expect(await write(t, [items('s', batch)], { channel, batch })).toBe('stored');
      await write(await again(t), [items('u', 3)], { channel, batch: 1 });
      expect(await values('t', { channel })).toEqual([1, 2, 3]);
    },
  );

  it('refuses an old attempt, and accepts only log lines after the end', async () => {
    const old = await start('t');
    const current = await again(old);
    expect(await write(old, [items('s', 1)])).toBe('stale');
    expect(await write(old, [items(undefined, 1)], { channel: 'logs' })).toBe('stale');
    expect(await write({ ...old, id: 'unknown' }, [items('s', 1)])).toBe('stale');
    await settle(current, COMPLETE);
    expect(await write(current, [items('s', 2)])).toBe('stale');
    expect(await write(current, [items(undefined, 3)], { channel: 'logs' })).toBe('stored');
    expect([await values('t'), await values('t', { channel: 'logs' })]).toEqual([[], [3]]);
  });

  it('tells later attempts about chunks, but not about log lines', async () => {
    const first = await start('t');
    await write(first, [items(undefined, 1)], { channel: 'logs' });
    const second = await again(first);
    await write(second, [{ ...items('s', 1), note: { scope: 'a' } }]);
    await write(second, [{ segment: 's', items: [], note: { scope: 'a', done: true } }]);
    expect([second.emitted, (await again(second)).emitted]).toEqual([undefined, true]);
    expect(await w.output.segments('t')).toEqual([{ segment: 's', bytes: 33, note: { scope: 'a', done: true } }]);
  });

  it('limits the chunks that count, and the total with discarded ones', async () => {
    const t = await start('t');
    const limit = { maxBytes: sizeOf(['1', '2']) };
    expect(await write(t, [items('0', 1, 2)], limit)).toBe('stored');
    expect(await write(t, [items('x', 3)], limit)).toBe('full');
    const replace = (n: number) => write(t, [{ discard: [`${n - 1}`] }, items(`${n}`, n, n)], limit);
    for (let n = 1; n < DISCARDED_FACTOR; n++) expect(await replace(n)).toBe('stored');
    expect(await replace(DISCARDED_FACTOR)).toBe('full');
    expect(await values('t')).toEqual([3, 3]);
  });

  it('keeps the last log lines, and says how many were dropped', async () => {
    const t = await start('t');
    const lines = Array.from({ length: MAX_LOG_LINES + 250 }, (_, n) => n);
    for (let from = 0; from < lines.length; from += 250)
      await write(t, [items(undefined, ...lines.slice(from, from + 250))], { channel: 'logs' });
    for (const root of [undefined, 't']) {
      const kept = await records('t', { channel: 'logs', root });
      expect(kept.flatMap((record) => ('items' in record ? record.items : []))).toEqual(lines.slice(250));
      expect(kept.filter((record) => 'dropped' in record)).toEqual([
        expect.objectContaining({ dropped: 250, items: [250] }),
      ]);
    }
  });

  it('ends a page early if its records are large', async () => {
    const t = await start('t');
    for (let n = 0; n < 6; n++) await write(t, [items('s', 'x'.repeat(60_000))]);
    expect(await page('t')).toMatchObject({ records: { length: 3 }, more: true });
    expect(await values('t')).toHaveLength(6);
  });

  it('ends a page early if its records have many tiny items', async () => {
    const t = await start('t');
    for (let n = 0; n < 6; n++) await write(t, [items('s', ...Array(1500).fill(1))]);
    expect(await page('t')).toMatchObject({ records: { length: 3 }, more: true });
  });

  it('recognizes a position that is not in the stream', async () => {
    const [t, other] = [await start('t'), await start('other')];
    for (const author of [t, other, t]) await write(author, [items('s', 1, 2)]);
    const [first, second] = await records('t');
    for (const root of [undefined, 't']) {
      for (const after of [(await records('other'))[0]!.last, second!.last + 1])
        expect(await page('t', { root, after })).toBe('unknown');
      expect(await page('t', { root, after: first!.last - 1 })).toMatchObject({ records: [first, second] });
    }
  });

  it.each(testSeeds(3))('reads a task, a subtree or a tree like a list of all writes (seed %i)', async (seed) => {
    const chance = Chance.of(seed, 'output');
    const under = { r: ['r', 'a', 'b', 'aa'], a: ['a', 'aa'], b: ['b'], aa: ['aa'] };
    const authors = [await start('r'), await start('a', 'r'), await start('b', 'r'), await start('aa', 'r', 'a')];
    authors.push(await start('stranger'));
    const current = new Map<string, number>();
    let model: { task: string; segment: string; value: number }[] = [];
    for (let value = 0; value < 400; value++) {
      const author = chance.one(authors);
      const segment = `${current.get(author.id) ?? 0}`;
      if (chance.hit(0.1)) current.set(author.id, value + 1);
      if (current.get(author.id) === value + 1 && chance.hit(0.5)) {
        await write(author, [{ discard: [segment] }]);
        model = model.filter((each) => each.task !== author.id || each.segment !== segment);
      } else {
        await write(author, [items(segment, value)]);
        model.push({ task: author.id, segment, value });
      }
    }
    const of = (tasks: string[]) => model.filter(({ task }) => tasks.includes(task)).map(({ value }) => value);
    for (const [id, tasks] of Object.entries(under)) {
      expect(await values(id)).toEqual(of([id]));
      expect(await values(id, { root: 'r' })).toEqual(of(tasks));
    }
  });

  it('notifies the readers of the task and of its root', async () => {
    const topics: string[] = [];
    await w.output.onChange((topic) => topics.push(topic));
    await start('r');
    await write(await start('a', 'r'), [items('s', 1)]);
    await eventually(
      () => topics.join(),
      (all) => all === 'chunks:a,chunks:r',
    );
  });

  it('deletes chunks after the task and its root have ended, and says so to readers', async () => {
    const [r, a, dead, alone] = [await start('r'), await start('a', 'r'), await start('dead'), await start('alone')];
    for (const author of [a, dead, alone]) await write(author, [items('s', 1, 2)]);
    await write(a, [items(undefined, 'line')], { channel: 'logs' });
    const { last } = (await records('a'))[0]!;
    await settle(dead, DIE);
    await settle(a, COMPLETE);
    await settle(alone, COMPLETE);
    await w.output.sweep(HOUR);
    expect(await values('alone')).toEqual([1, 2]);
    await sweptUntil(1, () => isGone('alone'), true);
    expect(await values('a')).toEqual([1, 2]);
    await settle(r, COMPLETE);
    await sweptUntil(1, () => isGone('a'), true);
    expect([await isGone('r', { root: 'r' }), await isGone('a', { after: last - 1 })]).toEqual([true, true]);
    expect([await values('a', { after: last }), await values('r')]).toEqual([[], []]);
    expect([await values('dead'), await values('a', { channel: 'logs' })]).toEqual([[1, 2], ['line']]);
  });

  it("keeps a stream with a model's answer, and those below it, if the policy says so", async () => {
    const [r, a, plain] = [await start('r'), await start('a', 'r'), await start('plain')];
    await write(r, [items('s', { type: 'start-step' })]);
    for (const author of [a, plain]) await write(author, [items('s', '"type":"start-step"')]);
    for (const author of [a, r, plain]) await settle(author, COMPLETE);
    const sweep = async () => {
      while (await w.output.sweep(1, true));
      return isGone('plain');
    };
    await eventually(sweep, Boolean);
    expect([await isGone('r'), await isGone('a')]).toEqual([false, false]);

    const later = await start('later');
    await write(later, [items('s', { type: 'start-step' })]);
    await settle(later, COMPLETE);
    await sweptUntil(1, () => isGone('later'), true);
  });

  it('refuses the readers before a lost batch, and lets them continue after it', async () => {
    const [r, a] = [await start('r'), await start('a', 'r')];
    await write(a, [items('s', 1)], { batch: 1, follows: 0 });
    await write(a, [{ discard: [] }], { batch: 2, follows: 1 });
    expect(await records('a')).toHaveLength(1);
    for (const _ of [1, 2]) await write(a, [items('s', 4)], { batch: 4, follows: 3 });
    await write(r, [items('s', 5)]);
    const { goneUntil: after } = (await page('a')) as { goneUntil: number };
    expect(await page('r', { root: 'r' })).toEqual({ goneUntil: after });
    expect([await values('a', { after }), await values('r', { root: 'r', after })]).toEqual([[4], [4, 5]]);
  });

  it('leaves nothing once the tasks are deleted', async () => {
    const [r, a] = [await start('r'), await start('a', 'r')];
    const many = Array.from({ length: 250 }, (_, n) => items(`${n}`, n));
    for (let n = 0; n < 10; n++) await write(a, many);
    await write(a, [items(undefined, 1)], { channel: 'logs' });
    await settle(a, DIE);
    await settle(r, DIE);
    await w.tasks.markDeadLettersPublished(await w.tasks.reserveDeadLetters(10));
    const left = async () => {
      await w.tasks.expire(10);
      return [await page('a'), await values('a', { channel: 'logs' }), (await w.stored?.()) ?? []];
    };
    await sweptUntil(HOUR, left, [{ records: [], next: 0, more: false }, [], []]);
  });

  it('hides the output of a deleted task from a new one with its id', async () => {
    const old = await start('t');
    await write(old, [items('s', 'old')], { batch: 5 });
    const { at } = (await records('t'))[0]!;
    await settle(old, COMPLETE);
    await eventually(
      async () => Date.now() > at + 2 && (await w.tasks.expire(10)),
      (deleted) => deleted === 1,
    );
    const fresh = await start('t');
    const since = (await w.tasks.findTreeTasks(['t']))[0]!.submittedAt;
    expect([await values('t', { since }), await w.output.segments('t')]).toEqual([[], []]);
    await write(fresh, [items('u', 'new')], { batch: 1 });
    expect([await values('t', { since }), await values('t', { since, root: 't' })]).toEqual([['new'], ['new']]);
  });
}
