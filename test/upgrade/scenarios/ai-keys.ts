// Conversations of `muster/ai` that a key identifies.
import { randomUUID } from 'node:crypto';
import { generateText } from 'ai';
import type { Context, Flow } from 'muster';
import { loop } from './ai.js';
import type { Scenario, Script } from './scenario.js';

/** Ann's loop finishes, and Bob's waits for approval. Their requests differ in every replay, so only the keys match. */
async function serveTwo(target: Flow | Context, script: Script): Promise<string[]> {
  const serve = async (customer: string, refund?: () => Promise<string>) => {
    const options = { prefix: `${customer} `, model: { key: `refund ${customer}` }, ...(refund && { refund }) };
    return (await generateText({ ...loop(target, script, options), system: `Request ${randomUUID()}` })).text;
  };
  return [await serve('ann', async () => script.effect('ann refund')), await serve('bob')];
}

const untilAsking =
  (name: string): Scenario['arrange'] =>
  async (s) => {
    await s.startUntilSuspended(name);
    await s.untilAsking();
  };

const approves: Scenario['check'] = async (s) => {
  expect(await s.client.approve(s.id)).toBe(true);
  const answers = ['ann lookUp done, ann refund done', 'bob lookUp done, bob refund done'];
  await s.completes(answers, ['bob refund', 'bob round 3']);
};

export const aiKeys: Scenario[] = [
  {
    name: 'a workflow with a finished and a waiting conversation that have keys',
    since: '0.3.0',
    workflow: serveTwo,
    arrange: untilAsking('flow'),
    check: approves,
  },
  {
    name: 'a handler with a finished and a waiting conversation that have keys',
    since: '0.3.0',
    handler: serveTwo,
    arrange: untilAsking('handler'),
    check: approves,
  },
];
