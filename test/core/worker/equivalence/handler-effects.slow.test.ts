// A plain handler that waits has the effects of plain JavaScript. If it is also moved to another agent and retried, it
// ends alike, and repeats only its unrecorded effects and its requests.
import { agent, type Context, capability } from 'muster';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { caseCount } from '../../../support/seeds.js';
import { delay, final, offer, result, stopAgents, useManualWorld, world } from '../manual-workflows.js';
import { generateHandler, type Perform, runHandler } from './handler-effects.js';
import { seeds } from './seeds.js';

jest.setTimeout(120_000);
useManualWorld();

const performWith =
  ({ client, once, sleep, subtask }: Context, effects: string[]): Perform =>
  ({ kind, label, fails, ms }, key) =>
    ({
      submit: () => client.submit('effect', { label }),
      run: () => client.run({ tasks: [{ key: 'a', capability: 'effect', parameters: { label } }] }),
      publish: () => client.publish('effect', { label }),
      broadcast: () => client.broadcast('effect', { label }),
      request: () => client.request('effect', 'effect', { label, fails }),
      once: () =>
        once(key, () => {
          effects.push(label);
          if (fails) throw new Error(label);
        }),
      subtask: () => subtask(key, 'effect', { label, fails, ms }),
      // The rounds of a loop use the same key.
      sleep: () => sleep(key.replace(/[ab]/g, ''), ms),
      plain: async () => effects.push(label),
    })[kind]();

const cases = seeds(caseCount(10)).flatMap((seed) => [[seed, false] as const, [seed, true] as const]);

it.each(cases)('equals one uninterrupted run, seed %i, disturbed: %s', async (seed, isDisturbed) => {
  const program = generateHandler(Chance.of(seed, 'handler'));
  const expected = { effects: [] as string[], blocks: new Set<string>() };
  const plain: Perform = async ({ kind, label, fails }) => {
    if (kind !== 'sleep') expected.effects.push(label);
    if (fails) throw new Error(label);
  };
  const hasThrown = await runHandler(program, plain, (name) => expected.blocks.add(name));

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
