// A plain handler that waits has the effects of plain JavaScript. If it is also moved to another agent and retried, it
// ends alike, and repeats only its unrecorded effects and its requests. After crashes, and on data that has changed, it
// still ends, and is never refused.
import { agent, type Client, type Context, capability } from 'muster';
import { simulate } from 'muster/testing';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { caseCount } from '../../../support/seeds.js';
import { delay, final, offer, result, stopAgents, useManualWorld, world } from '../manual-workflows.js';
import { generateHandler, type Perform, runHandler } from './handler-effects.js';
import { seeds } from './seeds.js';

jest.setTimeout(120_000);
useManualWorld();

const performWith =
  ({ client, once, sleep, subtask }: Context, effects: string[], version?: number): Perform =>
  ({ kind, label, fails, ms }, key) =>
    ({
      submit: () => client.submit('effect', { label, version }),
      run: () => client.run({ tasks: [{ key: 'a', capability: 'effect', parameters: { label } }] }),
      publish: () => client.publish('effect', { label, version }),
      broadcast: () => client.broadcast('effect', { label }),
      request: () => client.request('effect', 'effect', { label, fails }),
      once: () =>
        once(key, () => {
          effects.push(label);
          if (fails) throw new Error(label);
        }),
      subtask: () => subtask(key, 'effect', { label, fails, ms, version }),
      // The rounds of a loop use the same key.
      sleep: () => sleep(key.replace(/[ab]/g, ''), ms),
      plain: async () => effects.push(label),
    })[kind]();

const ROWS = [1, 2];
const cases = seeds(caseCount(10)).flatMap((seed) => [[seed, false] as const, [seed, true] as const]);

it.each(cases)('equals one uninterrupted run, seed %i, disturbed: %s', async (seed, isDisturbed) => {
  const program = generateHandler(Chance.of(seed, 'handler'));
  const expected = { effects: [] as string[], blocks: new Set<string>() };
  const plain: Perform = async ({ kind, label, fails }) => {
    if (kind !== 'sleep') expected.effects.push(label);
    if (fails) throw new Error(label);
  };
  const hasThrown = await runHandler(program, ROWS, plain, (name) => expected.blocks.add(name));

  const seen = { effects: [] as string[], blocks: new Set<string>() };
  const effect = capability('effect', { breaker: false }).handle(async (input) => {
    const { label, fails, ms = 1 } = input as { label: string; fails?: boolean; ms?: number };
    await delay(ms);
    seen.effects.push(label);
    if (fails) throw final(label);
    return label;
  });
  let hasFailed = !isDisturbed;
  const job = capability('job').handle(async (_, context) => {
    const outcome = await runHandler(
      program,
      ROWS,
      performWith(context, seen.effects),
      (name) => seen.blocks.add(name),
      context.lock,
    );
    await context.sleep('before the retry', 10_000);
    if (hasFailed) return outcome;
    hasFailed = true;
    throw new Error('try again');
  });
  await world.client.subscribe('effect', ({ data }) => void seen.effects.push((data as { label: string }).label));
  const worker = await agent('worker', effect, { concurrency: 50 }).start(world.client);
  await offer(job);
  const { id } = await world.client.submit('job');
  await world.advance(Math.floor(Chance.of(seed, 'restart').next() * 8000));
  if (isDisturbed) {
    await stopAgents();
    await offer(job);
  }
  const outcome = await result(id);
  await world.until(worker.stop());

  const mayRepeat = (label: string): boolean => isDisturbed && /^(plain|request) /.test(label);
  const summary = ({ effects, blocks }: typeof seen) => ({
    program,
    effects: [...effects.filter((label) => !mayRepeat(label)), ...new Set(effects.filter(mayRepeat))].sort(),
    blocks: [...blocks].sort(),
  });
  expect({ outcome, ...summary(seen) }).toEqual({ outcome: hasThrown, ...summary(expected) });
});

it.each(seeds(caseCount(6)))('ends unrefused after crashes, a retry and changes of its data, seed %i', async (seed) => {
  const program = generateHandler(Chance.of(seed, 'handler'));
  const chance = Chance.of(seed, 'crashes');
  const rowsOf = (run: number): number[] => [run + 1, run];
  const refusals: unknown[] = [];
  const onceKeys: string[] = [];
  let runs = 0;
  let hasFailed = false;
  let ended: boolean | undefined;

  const effect = capability('effect', { breaker: false }).handle((input) => {
    const { label, fails } = input as { label: string; fails?: boolean };
    if (fails) throw final(label);
  });
  const job = (crash: () => Promise<never>) =>
    capability('job').handle(async (_, context) => {
      const run = ++runs;
      let actionsLeft = run <= 2 ? Math.floor(chance.next() * 8) : Number.POSITIVE_INFINITY;
      const perform: Perform = async (action, key) => {
        if (actionsLeft-- === 0) await crash();
        const effects: string[] = [];
        try {
          return await performWith(context, effects, run)({ ...action, ms: Math.min(action.ms, 3000) }, key);
        } catch (error) {
          if (!(action.fails && String(error).includes(action.label))) refusals.push(error);
          throw error;
        } finally {
          if (action.kind === 'once' && effects.length > 0) onceKeys.push(key);
        }
      };
      const hasThrown = await runHandler(program, rowsOf(run), perform, () => undefined, context.lock);
      if (hasFailed) ended = hasThrown;
      else hasFailed = true;
      if (ended === undefined) throw new Error('try again');
    });
  const submit = async (client: Client) => [(await client.submit('job')).id];
  const { violations } = await simulate({
    seed,
    managers: 1,
    agents: [
      { id: 'jobs', offers: (self) => [job(self.crash)] },
      { id: 'worker', offers: () => [effect], options: { concurrency: 50 } },
    ],
    operations: [{ id: 'job', at: 500, client: 1, text: 'submit the job', perform: submit }],
    drainMs: 900_000,
  });

  const expectedKeys: string[] = [];
  const plain: Perform = async ({ kind, label, fails }, key) => {
    if (kind === 'once') expectedKeys.push(key);
    if (fails) throw new Error(label);
  };
  const hasThrown = await runHandler(program, rowsOf(runs), plain, () => undefined);
  // The simulator takes the requests of a handler for tasks that nobody has submitted.
  const broken = violations.filter(({ rule }) => rule !== 'nothing unasked');
  expect({ program, broken, refusals, ended }).toEqual({ program, broken: [], refusals: [], ended: hasThrown });
  expect(onceKeys).toEqual(expect.arrayContaining(expectedKeys));
});
