// A plain handler that starts again has the same winner in each race on whose outcome it has acted.
import { type Context, capability } from 'muster';
import { delay, HOUR, offer, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

let effects: string[];
beforeEach(() => {
  effects = [];
});

const taking = ({ once }: Context, name: string, ms: number) => once(name, () => delay(ms).then(() => name));
const timer = ({ sleep }: Context, ms: number) => sleep('limit', ms).then(() => 'timer');

const RACES: Record<string, [winner: string, race: (context: Context) => Promise<unknown>[]]> = {
  'a slow effect against a timer': ['timer', (context) => [taking(context, 'slow', 3000), timer(context, 1000)]],
  'a fast effect against a timer': ['fast', (context) => [taking(context, 'fast', 100), timer(context, 1000)]],
  'two effects': ['fast', (context) => [taking(context, 'slow', 3000), taking(context, 'fast', 100)]],
  'a series of effects against a timer': [
    'second',
    (context) => [taking(context, 'first', 100).then(() => taking(context, 'second', 100)), timer(context, 1000)],
  ],
  'a slow request against a timer': [
    'timer',
    (context) => [context.client.request('any', 'slow'), timer(context, 1000)],
  ],
};

describe.each(['its first operation', 'after a wait'])('a race that is %s', (position) => {
  it.each(Object.keys(RACES))('keeps its winner when the agent stops: %s', async (name) => {
    const [winner, race] = RACES[name]!;
    const slow = capability('slow').handle(() => delay(3000).then(() => 'reply'));
    const job = capability('job').handle(async (_, context) => {
      if (position === 'after a wait') await context.sleep('before', 10);
      const first = String(await Promise.race(race(context)));
      await context.once(`after ${first}`, () => effects.push(first));
      await context.sleep('later', HOUR);
    });
    await offer(job, slow);
    const id = await start('job');
    await world.advance(60_000);
    await stopAgents();
    await offer(job, slow);
    await result(id);
    expect(effects).toEqual([winner]);
  });
});

it('lets an effect win in a retry if the handler has only failed at its timer', async () => {
  await offer(
    capability('job').handle(async (_, context) => {
      const first = await Promise.race([taking(context, 'slow', 3000), timer(context, 1000)]);
      if (first === 'timer') throw new Error('too slow');
      return first;
    }),
  );
  expect(await result(await start('job'))).toBe('slow');
});

it('does not hold an outcome back for an effect that runs again and needs it', async () => {
  await offer(
    capability('job').handle(async (_, context) => {
      const ready = Promise.withResolvers<void>();
      const send = context.once('send', async () => {
        if (context.attempt === 1) throw new Error('down');
        await ready.promise;
      });
      const prepare = taking(context, 'prepare', 100).then(() => ready.resolve());
      await Promise.allSettled([send, prepare]);
      await context.once('report', () => effects.push('report'));
      await send;
      return context.attempt;
    }),
  );
  expect(await result(await start('job'))).toBe(2);
});
