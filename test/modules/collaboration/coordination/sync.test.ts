// coordination.sync() in programs and handlers, on virtual time.
import { digestOf } from '../../../../src/base/json/digest.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const HOUR = 3_600_000;
const parties = ['ann', 'ben'];

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const as = (author: string) => world.client.onBehalfOf({ traceparent: '', author });
const arrive = (party: string, listed = parties) =>
  as(party).coordination.sync('built', { parties: listed, timeoutMs: 2 * HOUR });

it('requires every party in each round, in any listed order', async () => {
  for (const _ of [1, 2])
    expect(await world.until(Promise.all([arrive('ann'), arrive('ben', ['ben', 'ann'])]))).toEqual([
      parties,
      ['ben', 'ann'],
    ]);
  expect(await world.until(arrive('ann'))).toBeUndefined();
});

it('is not a vote', async () => {
  const answer = jest.fn(() => ({ choice: 'yes' as const }));
  await as('ben').votes.answer(answer);
  expect(await world.until(arrive('ann'))).toBeUndefined();
  expect(answer).not.toHaveBeenCalled();
  expect(await world.client.votes.list()).toEqual([]);
});

it('counts a handler once per call and as one party, although it resumes on the agent of another party', async () => {
  const work = capability('work').handle(async (_, context) => {
    const sync = () => context.client.coordination.sync('built', { parties, timeoutMs: 2 * HOUR });
    const first = await sync();
    await context.sleep('pause', HOUR);
    return [first, await sync()];
  });
  const ann = await agent('ann', work).start(world.client);
  const task = await world.client.submit('work');
  expect(await world.until(arrive('ben'))).toEqual(parties);
  await world.advance(10_000);
  await world.until(ann.stop());
  const ben = await agent('ben', work).start(world.client);
  const startedAt = world.clock.now();
  expect(await world.until(arrive('ben'))).toEqual(parties);
  expect(world.clock.now() - startedAt).toBeGreaterThan(HOUR / 2);
  expect(await world.until(world.client.result(task))).toEqual([parties, parties]);
  await world.until(ben.stop());
});

it('completes a sync point that an earlier version opened as a vote, and then uses rounds', async () => {
  const { votes } = world.client.instance.ports;
  const id = `sync-${digestOf(['built'])}`;
  await votes.open({
    id,
    question: 'sync point built',
    voters: parties,
    quorum: 'threshold',
    thousandths: 1000,
    timeoutMs: HOUR,
    openedBy: 'ann',
  });
  await votes.cast(id, 'ann', { choice: 'yes' });
  expect(await world.until(arrive('ben'))).toEqual(parties);
  expect(await world.until(arrive('ben'))).toBeUndefined();
});
