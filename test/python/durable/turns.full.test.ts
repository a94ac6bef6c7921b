// What a Python agent sends in its turns, what a refusal does, and how its locks compare with those of asyncio.
import { eventually } from '../../support/eventually.js';
import { sampleOf } from '../../support/seeds.js';
import {
  all,
  codeOf,
  counters,
  event,
  first,
  generateLockPrograms,
  lock,
  type Program,
  pause,
  seq,
  sleep,
  step,
  task,
} from './program.js';
import { Stage } from './stage.js';

jest.setTimeout(90_000);

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open('Python');
});
afterAll(() => stage.close());

const client = () => stage.world.client;
const start = (program: Program, capability = 'program') =>
  client().submit(capability, program, { retry: { max_attempts: 2, base_ms: 20 } });
const result = (of: { id: string }) => client().result(of.id, { timeoutMs: 60_000 });
const numbered = (name: string, count: number) => Array.from({ length: count }, (_, i) => `${name} ${i + 1}`);
const fail: Program = { op: 'throw', name: 'no' };

describe('behind a proxy that accepts 1 MB', () => {
  beforeAll(() => {
    stage.maxBytes = 1_000_000;
  });

  it('the inputs of a map are sent about once, in a workflow and in a handler', async () => {
    const map: Program = { op: 'map', name: 'page', count: 60, bytes: 50_000 };
    // One at a time: the proxy alternates between two APIs and loses responses by one count of all calls. Otherwise the
    // other task's timing would decide how many of the large turns have to be repeated.
    for (const capability of ['program', 'handler']) {
      const each = await start(map, capability);
      expect(await result(each)).toEqual(numbered('page', 60));
      expect(stage.traffic(each).sent).toBeLessThan(2 * 60 * 50_000);
    }
  });

  it('large results are sent about once, and a replay and a compensation read them in parts', async () => {
    const names = numbered('step', 40);
    const steps = names.map((name) => step(name, { more: 200_000, undo: true }));
    const flow = await start(seq(all(...steps), sleep('rest', 1100), fail));
    await eventually(
      () => stage.reported(flow, 'undo'),
      ({ length }) => length >= 40,
    );
    expect(stage.reported(flow, 'undo').sort()).toEqual(names.toSorted());
    expect(stage.reported(flow, 'run')).toEqual(names);
    expect(stage.traffic(flow).sent).toBeLessThan(2 * 40 * 200_000);
    expect(stage.traffic(flow).maxReceived).toBeLessThan(5_000_000);
  });

  it('steps that only wait are not listed in every turn', async () => {
    const waits = numbered('wait', 200).map((name) => event(name));
    const sent = async (count: number) => {
      const flow = await start(first(seq(...numbered('step', count).map((name) => step(name))), ...waits));
      await result(flow);
      return stage.traffic(flow).sent;
    };
    // One list of the waits has more than 6,000 bytes, and a step takes two turns.
    expect(((await sent(40)) - (await sent(10))) / 30).toBeLessThan(3000);
  });

  it('a value that cannot be sent fails only its own step, which is undone and not repeated', async () => {
    const refused = [
      step('huge', { more: 2_000_000, undo: true, attempts: 3 }),
      task('long number', { input: { digits: '1234567890123456789' } }),
      { op: 'map', name: 'long input', count: 1, bytes: 2_000_000 } as const,
    ];
    const others = [step('a', { undo: true }), step('b', { more: 500_000, undo: true }), task('c')];
    const flow = await start(seq(all(...refused.map(codeOf), ...others), sleep('rest', 1100)));
    expect(await result(flow)).toEqual([
      ['RESULT_NOT_JSON', 'INVALID_INPUT', 'PAYLOAD_TOO_LARGE', 'a', 'b', 'c'],
      'rest',
    ]);
    expect(stage.reported(flow, 'run')).toEqual(['huge', 'a', 'b']);

    const dead = await start(all(refused[0]!, ...others.slice(0, 2)));
    await eventually(
      () => stage.reported(dead, 'undo'),
      ({ length }) => length >= 3,
    );
    expect(stage.reported(dead, 'undo').sort()).toEqual(['a', 'b', 'huge']);
    expect(stage.reported(dead, 'run')).toEqual(['huge', 'a', 'b']);
  });

  it('threads that return after a cancellation are undone and not repeated', async () => {
    const blocked = [0, 600_000, 600_000, 2_000_000].map((more, i) =>
      step(`b ${i}`, { undo: true, blocks: true, more }),
    );
    const flow = await start(seq(step('a', { undo: true }), all(...blocked, step('c', { undo: true, ms: 2000 }))));
    const count = (what: 'run' | 'undo', least: number) =>
      eventually(
        () => stage.reported(flow, what),
        ({ length }) => length >= least,
      );
    await count('run', 6);
    await client().cancel(flow.id);
    await stage.reaches({ id: `${flow.id}.undo-1` }, 'suspended');
    expect(stage.reported(flow, 'undo')).toEqual([]);
    stage.unblock();
    const names = ['a', 'b 0', 'b 1', 'b 2', 'b 3', 'c'];
    expect((await count('undo', 6)).toSorted()).toEqual(names);
    expect(stage.reported(flow, 'undo').at(-1)).toBe('a');
    expect(
      stage
        .reported(flow, 'run')
        .filter((name) => name !== 'c')
        .sort(),
    ).toEqual(names.slice(0, -1));
  });

  it('the tasks of a workflow that returns without awaiting them are all submitted', async () => {
    const flow = await start(first(counters, ...numbered('page', 30).map((name) => task(name, { bytes: 100_000 }))));
    await result(flow);
    expect(await client().tasks({ parent: flow.id })).toHaveLength(30);
  });

  it('an effect whose result is refused is not repeated', async () => {
    const effects = all(codeOf(step('a', { more: 100_000 })), codeOf(step('b', { more: 2_000_000 })));
    const handler = await start(seq(effects, sleep('rest', 1100)), 'handler');
    expect(await result(handler)).toEqual([['RESULT_NOT_JSON', 'RESULT_NOT_JSON'], 'rest']);
    expect(stage.reported(handler, 'run').sort()).toEqual(['a', 'b']);
  });
});

it('a handler that gives up on a lock leaves neither a holder nor a waiter', async () => {
  const held = lock('env:gate', pause('held', 60_000));
  const handler = await start(
    seq(first(held, held, pause('limit', 500)), lock('env:gate', step('a'), { ms: 10_000 }), counters),
    'handler',
  );
  expect(await result(handler)).toEqual(['limit', 'a', { 'env:gate': 1 }]);
});

it('two workflows that each hold many locks run each step once and release them, although their turns alternate between APIs', async () => {
  const section = (name: string) => lock(`many:${name}`, seq(task(`check ${name}`), step(`book ${name}`)));
  const names = numbered('account', 24).map((name) => name.replace(' ', '-'));
  const flows = await Promise.all([1, 2].map(() => start(all(...names.map(section)))));
  await Promise.all(flows.map(result));
  for (const flow of flows)
    expect(
      stage
        .reported(flow, 'run')
        .filter((name) => name.startsWith('book'))
        .sort(),
    ).toEqual(names.map((name) => `book ${name}`).sort());
  expect(await client().locks.list({ type: 'many' })).toEqual([]);
});

it('the threads of a synchronous handler exclude each other, and once() stays in its thread', async () => {
  expect(await result(await client().submit('threads', { lock: 'env:sync' }))).toEqual([3, 7, 'DEADLOCK']);
});

it.each(sampleOf(['asyncio', 'uvloop']))(
  'generated programs with locks and types match plain asyncio on %s',
  async (loop) => {
    const env = { LOOP: loop };
    await stage.restart(env);
    const flows = await generateLockPrograms(5, `${loop}-flow`, true);
    const handlers = await generateLockPrograms(2, `${loop}-handler`, false);
    const expected = await Promise.all([...flows, ...handlers].map(async (each) => result(await start(each, 'plain'))));
    const tasks = await Promise.all([
      ...flows.map((each) => start(each)),
      ...handlers.map((each) => start(each, 'handler')),
    ]);
    const results = Promise.all(tasks.map(result));
    await stage.disturb(tasks, results, 2, env);
    expect(await results).toEqual(expected);
  },
);
