// Each dead letter is replayed at most once, despite concurrent callers and interruptions.

import { Readable } from 'node:stream';
import { z } from 'zod';
import { deadLetterQueue, malformedQueue } from '../../../src/base/bus/topology.js';
import { Closed } from '../../../src/base/errors/errors.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability } from '../../../src/core/worker/capability.js';
import { applyPatch, DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { VirtualWorld } from '../../core/virtual-world.js';

/** The journal also records agents that join and leave. */
const isOfLetters = ({ action }: { readonly action: string }): boolean => action.startsWith('letter.');

let fleet: VirtualWorld;
let desk: DeadLetters;
let mode: 'fail' | 'work' = 'fail';
const ran: string[] = [];
const work = capability('work', {
  input: z.object({ n: z.number() }),
  retry: { max_attempts: 1 },
}).handle(({ n }, context: Context) => {
  ran.push(context.id);
  if (mode === 'fail') throw Object.assign(new Error(`number ${n} is bad`), { code: 'BAD_NUMBER' });
  return n;
});

beforeEach(async () => {
  mode = 'fail';
  ran.length = 0;
  // These tests need tasks to die, so breakers are disabled.
  fleet = await VirtualWorld.open({ settings: { MUSTER_BREAKER_VOLUME: 1_000_000 } });
  await fleet.manager();
  await fleet.join('ann', work, { concurrency: 8 });
  desk = await DeadLetters.of(fleet.client.instance, 'ann@desk');
});
afterEach(() => fleet.close());

async function dead(count: number): Promise<string[]> {
  const tasks = await Promise.all(Array.from({ length: count }, (_, n) => fleet.client.submit('work', { n })));
  await kept(count);
  return tasks.map(({ id }) => id);
}
const kept = (count: number) =>
  fleet.eventually(
    () => fleet.client.instance.ports.letters.count(),
    (seen) => seen === count,
  );
const inQueue = (queue: string, count: number) =>
  fleet.eventually(
    async () => (await fleet.client.instance.ports.bus.inspect(queue))?.messages,
    (seen) => seen === count,
  );

describe('a replay', () => {
  it('by two concurrent operators retries each dead letter once', async () => {
    const ids = await dead(40);
    mode = 'work';
    ran.length = 0;
    const other = await DeadLetters.of((await fleet.connect('other')).instance, 'ben@desk');
    const reports = await Promise.all([desk.replay({ filter: {} }), other.replay({ filter: {} })]);
    expect(reports[0].redriven + reports[1].redriven).toBe(40);
    await Promise.all(ids.map((id) => fleet.client.result(id)));
    expect(ran.sort()).toEqual([...ids].sort());
    expect(await desk.replay({ filter: {} })).toMatchObject({ selected: 0 });
  });

  it('previews its actions in a dry run without changing anything', async () => {
    const deadline = new Date(fleet.clock.now() + 4000);
    const run = await fleet.client.run({
      tasks: [
        { key: 'a', capability: 'work', parameters: { n: 1 }, deadline_at: deadline.toISOString() },
        { key: 'b', capability: 'work', after: ['a'] },
        { key: 'c', capability: 'work', after: ['b'] },
      ],
    });
    await fleet.publish('submit', 'run', '{"tasks": []}', 'm');
    await fleet.publish('task', 'task.work.p2', '{"capability": 7}', 'x');
    await kept(3);
    await fleet.eventually(
      () => fleet.clock.now(),
      (now) => now > deadline.getTime(),
    );
    const plan = await desk.plan({ filter: {} });
    const of = (id: string | undefined) =>
      plan.find(({ letter }) => letter.task === id && (id !== undefined || letter.source === 'submit'));
    expect(of(`${run.id}.a`)).toMatchObject({ deed: 'redrive', revives: 2, liftsDeadline: true });
    expect(of(undefined)).toMatchObject({ deed: 'refuse', refusal: 'unreadable' });
    expect(await fleet.client.task(`${run.id}.a`)).toMatchObject({ status: 'dead' });
    expect(await desk.select({})).toHaveLength(3);
  });

  it('rejects a payload that does not match the current schema, unless forced', async () => {
    const task = await fleet.client.submit('work', { n: 'seven' } as never);
    await kept(1);
    const [plan] = await desk.plan({ filter: { reason: 'invalid_input' } });
    expect(plan).toMatchObject({
      deed: 'refuse',
      refusal: 'schema',
      says: expect.stringContaining('n must be number'),
    });
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 0, refused: [{ code: 'SCHEMA' }], left: 0 });
    expect(await desk.replay({ filter: {}, force: 'to see it' })).toMatchObject({ redriven: 1 });
    expect(await fleet.client.outcome(task)).toMatchObject({ reason: 'invalid_input' });
  });

  it('stops if the canary fails the same way, and continues otherwise', async () => {
    await dead(20);
    const halted = await desk.replay({ filter: {}, canary: 3 });
    expect(halted).toMatchObject({ redriven: 3, left: 17, stopped: 'canary', canary: { completed: 0, failed: 3 } });
    await kept(20);
    mode = 'work';
    const went = await desk.replay({ filter: {}, canary: 3 });
    expect(went).toMatchObject({ redriven: 20, left: 0, canary: { completed: 3, failed: 0, undecided: 0 } });
  });

  it('respects its rate and limit', async () => {
    await dead(12);
    mode = 'work';
    const began = fleet.clock.now();
    expect(await desk.replay({ filter: {}, rate: 20, limit: 10 })).toMatchObject({ selected: 10, redriven: 10 });
    expect(fleet.clock.now() - began).toBeGreaterThan(9 * 50);
    expect(await desk.select({})).toHaveLength(2);
  });

  it('reports accurate progress when aborted, and the next replay continues from there', async () => {
    const ids = await dead(30);
    mode = 'work';
    ran.length = 0;
    const abort = new AbortController();
    const onProgress = ({ done }: { done: number }) => {
      if (done === 5) abort.abort();
    };
    const report = await desk.replay({ filter: {}, rate: 200, signal: abort.signal, onProgress });
    expect(report.stopped).toBe('aborted');
    expect(report.redriven + report.left).toBe(30);
    expect(await desk.select({})).toHaveLength(report.left);
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: report.left });
    await Promise.all(ids.map((id) => fleet.client.result(id)));
    expect([...ran].sort()).toEqual([...ids].sort());
  });

  it('can target another capability and a specific agent', async () => {
    const [id] = await dead(1);
    const other = capability('other').handle((input, context) => ({ input, agent: context.agent }));
    await fleet.join('ben', other);
    await fleet.join('cid', other);
    await desk.replay({ filter: {}, to: { capability: 'other', agent: 'cid' } });
    expect(await fleet.client.result(id!)).toMatchObject({ input: { n: 0 }, agent: expect.stringMatching(/^cid/) });
  });

  it('recreates a deleted task once under its id', async () => {
    const [id] = await dead(1);
    const { keys } = { keys: (kind: string) => `${fleet.prefix}:${kind}:{${id}}` };
    await fleet.redis.unlink(...['task', 'body', 'outcome', 'history'].map(keys));
    mode = 'work';
    expect(await desk.plan({ filter: {} })).toMatchObject([{ deed: 'resubmit' }]);
    const other = await DeadLetters.of((await fleet.connect('other')).instance, 'ben@desk');
    const reports = await Promise.all([desk.replay({ filter: {} }), other.replay({ filter: {} })]);
    expect(reports.reduce((sum, { redriven }) => sum + redriven, 0)).toBe(1);
    expect(await fleet.client.result(id!)).toBe(0);
    await inQueue(deadLetterQueue(fleet.prefix, 'work'), 0);
  });

  it('of an unreadable message explains the repeated rejection, and succeeds once the message is fixed', async () => {
    await fleet.publish('submit', 'run', '{"tasks": [{"capability": "work", "paramters": {}}]}', 'm');
    await kept(1);
    const [letter] = await desk.select({ unreadable: true });
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 0, refused: [{ code: 'INVALID_INPUT' }] });
    const opened = await desk.show(letter!.id);
    mode = 'work';
    await desk.edit(opened, { tasks: [{ key: 'one', capability: 'work', parameters: { n: 5 } }] });
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 1 });
    const { run } = await fleet.until('run.submitted');
    expect(await fleet.client.result(`${run}.one`)).toBe(5);
    await inQueue(malformedQueue(fleet.prefix), 0);
  });
});

describe('an edit', () => {
  it('changes the payload of the next attempt, records its author, and is validated against the schema', async () => {
    const [id] = await dead(1);
    const opened = await desk.show(`${id}:1`);
    expect(opened.payload).toEqual({ n: 0 });
    await expect(desk.edit(opened, { n: 'x' })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    const edited = await desk.edit(opened, applyPatch(opened.payload, [{ op: 'replace', path: '/n', value: 42 }]));
    expect(edited).toMatchObject({
      changed: true,
      edits: [{ by: 'ann@desk', before: expect.any(String), after: expect.any(String) }],
    });
    expect(await desk.show(`${id}:1`)).toMatchObject({ payload: { n: 42 }, edits: edited.edits });
    mode = 'work';
    const before = (await fleet.client.task(id!))?.traceparent;
    await desk.replay({ filter: { ids: [id!] } });
    expect(await fleet.client.result(id!)).toBe(42);
    expect((await fleet.client.task(id!))?.traceparent).toBe(before);
  });
});

describe('concurrent edits', () => {
  it('reject the second editor, who then reads the first edit', async () => {
    const [id] = await dead(1);
    const ben = await DeadLetters.of((await fleet.connect('other')).instance, 'ben@desk');
    const [first, second] = [await desk.show(`${id}:1`), await ben.show(`${id}:1`)];
    await desk.edit(first, { n: 1 });
    await expect(ben.edit(second, { n: 2 })).rejects.toMatchObject({ code: 'LETTER_CHANGED' });
    const { edits } = await ben.edit(await ben.show(`${id}:1`), { n: 3 });
    expect(edits.map(({ by }) => by)).toEqual(['ann@desk', 'ben@desk']);
    expect((await desk.show(`${id}:1`)).payload).toEqual({ n: 3 });
  });
});

it('journals an interrupted export with its progress', async () => {
  await dead(3);
  let lines = 0;
  const write = (): void => {
    lines += 1;
    if (lines === 2) throw Closed('Whoever read this');
  };
  await expect(desk.export({}, write)).rejects.toMatchObject({ code: 'CLOSED' });
  const entries = (await fleet.client.instance.ports.journal.read({ limit: 10 })).filter(isOfLetters);
  expect(entries.map(({ action, object, outcome }) => [action, object, outcome]).sort()).toEqual([
    ['letter.export', '3 letters', '1 exported, interrupted: CLOSED'],
    ['letter.export', '3 letters', 'begun'],
  ]);
});

describe('a discard', () => {
  it('requires a reason, is journaled, and is undone by an import', async () => {
    const ids = await dead(2);
    const lines: string[] = [];
    await desk.export({}, (line) => void lines.push(`${JSON.stringify(line)}\n`));
    await expect(desk.discard({}, ' ')).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    expect([...(await desk.discard({}, 'a test of ours')).discarded].sort()).toEqual(ids.map((id) => `${id}:1`).sort());
    expect(await desk.select({})).toEqual([]);
    await inQueue(deadLetterQueue(fleet.prefix, 'work'), 0);
    const entries = (await fleet.client.instance.ports.journal.read({ limit: 10 })).filter(isOfLetters);
    expect(entries.map(({ actor, action, reason }) => [actor, action, reason])).toEqual([
      ['ann@desk', 'letter.export', undefined],
      ['ann@desk', 'letter.export', undefined],
      ['ann@desk', 'letter.discard', 'a test of ours'],
    ]);
    expect(await desk.import(Readable.from(lines))).toEqual({ imported: 2, known: 0, refused: [], bad: [] });
    expect(await desk.import(Readable.from(lines))).toEqual({ imported: 0, known: 2, refused: [], bad: [] });
    mode = 'work';
    await desk.replay({ filter: {} });
    expect(await Promise.all(ids.map((id) => fleet.client.result(id)))).toEqual([0, 1]);
    expect((await desk.import(Readable.from(lines))).refused).toHaveLength(2);
  });
});

it('groups dead letters by failure, and reports what changed for each group', async () => {
  mode = 'work';
  await fleet.client.result(await fleet.client.submit('work', { n: 1 }));
  await fleet.eventually(
    () => fleet.client.instance.ports.letters.successes(),
    (known) => known.size === 1,
  );
  // A success and a failure in the same millisecond have no order.
  await fleet.sleep(2);
  mode = 'fail';
  await dead(4);
  await fleet.client.submit('work', { n: 'x' } as never);
  await kept(5);
  const groups = await desk.groups({});
  expect(groups.map(({ count, code }) => [count, code])).toEqual([
    [4, 'BAD_NUMBER'],
    [1, 'INVALID_INPUT'],
  ]);
  expect(groups[0]).toMatchObject({
    agents: ['ann'],
    capabilities: ['work'],
    changed: [expect.stringContaining('completed since')],
  });
  expect(await desk.stats({})).toMatchObject({ letters: 5, by_capability: { work: 5 }, by_age: { '1h': 5 } });
});
