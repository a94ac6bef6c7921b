// Limits that are declared on a capability apply to each of its tasks, however the task came about.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Client } from '../../../../src/app/client/client.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { Fleet } from '../../../support/either-fleet.js';
import { serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';

let fleet: Fleet;
let client: Client;
beforeEach(async () => {
  fleet = await Fleet.open('in memory');
  client = fleet.client;
  await client.limits.set('api', { concurrency: 0 });
});
afterEach(() => fleet.close());

const ask = (...limits: string[]) => capability('ask', { limits }).handle(() => 'answered');
const limitsOfNext = async (...limits: string[]) => {
  const { limits: keys, weights } = (await client.task((await client.submit('ask', {}, { limits })).id))!;
  return keys?.map((key) => `${key}=${weights?.[key] ?? 1}`).join();
};

it('holds tasks that were queued earlier, submitted, published, part of a run, or handed off', async () => {
  let [running, peak] = [0, 0];
  const offer = capability('ask', { limits: ['api'] }).handle(async () => {
    peak = Math.max(peak, ++running);
    await client.limits.list();
    await nextTurn();
    running -= 1;
    return null;
  });
  const triage = capability('triage').handle((_, context) => context.handOff('ask', { reason: 'hard' }));
  const early = await Promise.all([1, 2, 3].map(() => client.submit('ask', {})));
  await fleet.join('ann', [offer, triage], 8);
  await fleet.publish('published', { capability: 'ask', parameters: {} });
  const run = await client.run({ tasks: [{ key: 'a', capability: 'ask' }] });
  const all = [...early, await client.submit('ask', {}), 'published', ...run.tasks, await client.submit('triage', {})];
  await fleet.untilState('limited', ...all);
  expect(peak).toBe(0);
  await client.limits.set('api', { concurrency: 1 });
  await fleet.untilState('completed', ...all);
  expect(peak).toBe(1);
});

it('applies the union of all declarations, and keeps the last one while no agent runs', async () => {
  const ann = await fleet.join('ann', ask('api', 'tokens=5'));
  const bob = await fleet.join('bob', ask('tokens=9'));
  expect(await limitsOfNext('own', 'tokens=7')).toBe('own=1,tokens=9,api=1');
  await bob.stop();
  expect(await limitsOfNext('tokens=7')).toBe('tokens=7,api=1');
  await ann.stop();
  expect(await limitsOfNext()).toBe('api=1,tokens=5');
  await fleet.join('cat', ask());
  expect(await limitsOfNext()).toBeUndefined();
});

it('does not keep a task behind the rate of a declaration that was removed', async () => {
  await client.limits.set('daily', { rate: '1/day' });
  const ann = await fleet.join('ann', ask('daily'));
  await client.result(await client.submit('ask', {}));
  const waiting = await client.submit('ask', {});
  await fleet.untilState('limited', waiting);
  await ann.stop();
  await fleet.join('bob', ask());
  await fleet.untilState('completed', waiting);
});

it('charges a rate for a task that is handed off, and none for one that is handed away', async () => {
  await client.limits.set('daily', { rate: '1/day' });
  const passOn = (name: string, to: string, limits: string[]) =>
    capability(name, { limits }).handle((_, context) => context.handOff(to, { reason: 'next' }));
  await fleet.join('ann', [passOn('triage', 'review', []), passOn('review', 'ask', ['daily']), ask()]);
  const first = await client.submit('triage', {});
  await fleet.untilState('completed', first);
  expect((await client.task(first.id))!.limits).toBeUndefined();
  await fleet.untilState('limited', await client.submit('triage', {}));
});

it('lends the slot of a handler that waits for a task of the same limit', async () => {
  await client.limits.set('api', { concurrency: 1 });
  const plan = capability('plan', { limits: ['api'] }).handle(async (_, { client: own }) =>
    own.result(await own.submit('ask', {})),
  );
  await fleet.join('ann', [plan, ask('api')], 2);
  expect(await client.result(await client.submit('plan', {}))).toBe('answered');
});

it('takes the declaration from the card of an HTTP agent', async () => {
  const http = await serving(client);
  try {
    const early = await client.submit('ask', {});
    const ann = new HttpAgent(http.api.url, 'ann');
    await ann.register([], { capabilities: [{ name: 'ask', limits: ['api=2'] }] });
    const claimed = ann.one();
    await fleet.untilState('limited', early);
    await client.limits.set('api', { concurrency: 1 });
    await ann.say('complete', await claimed, { output: 1 });
    expect(await client.task(early.id)).toMatchObject({ status: 'completed', weights: { api: 2 } });
  } finally {
    await http.stop();
  }
});

it('refuses an invalid declaration', () => {
  expect(() => capability('ask', { limits: ['open ai'] })).toThrow("The option 'limits' of 'ask'");
});
