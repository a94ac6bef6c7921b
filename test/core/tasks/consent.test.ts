// An approval comes from a caller who may give it, for the question that they saw.

import { agent, capability, patterns, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { dataOf } from '../../support/embedded.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    (error) => error.code,
  );
async function keysOf(id: string): Promise<string[]> {
  await world.advance(2000);
  return [...((await world.client.approvals()).find(({ task }) => task === id)?.approvals ?? [])];
}

describe('a decision without a key', () => {
  const payroll = workflow('payroll', async ({ together }: { together: boolean }, flow) => {
    const ask = (name: string) => flow.approval(name, { question: `Pay ${name}?`, expiresMs: 60_000 });
    return together ? Promise.all([ask('Ann'), ask('Bob')]) : [await ask('Ann'), await ask('Bob')];
  });
  const start = async (together: boolean, options = {}) => {
    await agent('ann', [payroll]).start(world.client);
    return (await world.client.submit(payroll, { together }, options)).id;
  };

  it('is refused while two questions are open, and names them', async () => {
    const id = await start(true);
    expect(await keysOf(id)).toEqual(['Ann', 'Bob']);
    await expect(world.client.approve(id)).rejects.toThrow("'Ann' (Pay Ann?) and 'Bob' (Pay Bob?)");
    expect(await codeOf(world.client.refuse(id, { reason: 'no' }))).toBe('APPROVAL_AMBIGUOUS');
    expect(await world.client.approve(id, { question: 'Pay Bob?' })).toBe(true);
    expect(await keysOf(id)).toEqual(['Ann']);
  });

  it.each([
    ['was approved', (id: string) => world.client.approve(id)],
    ['has expired', () => world.advance(60_000)],
  ])('does not grant the next question after the first %s', async (_, end) => {
    const id = await start(false);
    expect(await keysOf(id)).toEqual(['Ann']);
    await end(id);
    expect(await keysOf(id)).toEqual(['Bob']);
    expect(await codeOf(world.client.approve(id))).toBe('APPROVAL_AMBIGUOUS');
    expect(await world.client.approve(id, { key: 'Bob' })).toBe(true);
  });

  it("does not grant the handler's question after the approval to start", async () => {
    const id = await start(false, { requiresApproval: true });
    expect(await world.client.approve(id)).toBe(true);
    expect(await keysOf(id)).toEqual(['Ann']);
    expect(await codeOf(world.client.approve(id))).toBe('APPROVAL_AMBIGUOUS');
  });
});

it.each([
  ['a handler', capability('ask').handle((_, context) => context.approval('pay', { question: 'Pay?' }))],
  ['a workflow', workflow('ask', (_, flow) => flow.approval('pay', { question: 'Pay?' }))],
])('%s asks again if Redis loses its question before it is suspended', async (_, offer) => {
  await agent('ann', [offer]).start(world.client);
  const { id } = await world.client.submit('ask', {});
  const { server, keys } = dataOf(world.client);
  const effects = keys.once(id);
  while (server.execute(['HEXISTS', effects, '#requested']) === 0) await world.advance(1);
  server.execute(['HDEL', effects, '#requested', '#question:pay']);
  await world.advance(5000);
  expect(await world.client.approvals()).toMatchObject([{ questions: { pay: 'Pay?' } }]);
});

it.each([
  [undefined, 'FORBIDDEN'],
  [true, 'done'],
])('a handler with mayDecide %s gets %s when it decides or raises a budget', async (mayDecide, expected) => {
  const assist = capability('assist', { ...(mayDecide && { mayDecide }) }).handle(async (_, { client, id }) => [
    await codeOf(client.approve(payments[0]!)),
    await codeOf(world.client.approve(payments[1]!)),
    await codeOf(client.refuse(payments[2]!, { reason: 'no' })),
    await codeOf(client.budgets.raise(id, { usd: 9 })),
  ]);
  const payments: string[] = [];
  while (payments.length < 3) payments.push((await world.client.submit('pay', {}, { requiresApproval: true })).id);
  await agent('ann', [assist]).start(world.client);
  const task = await world.client.submit('assist', {}, { budget: { usd: 1 } });
  expect(await world.until(world.client.result(task))).toEqual(Array(4).fill(expected));
  expect(await world.client.approvals()).toHaveLength(mayDecide ? 0 : 3);
});

it.each([
  [{}, 'blocked'],
  [{ trusts_submitters: true }, 'completed'],
])('under a rule with %j, a task whose submitter declares no risk is %s', async (terms, status) => {
  await agent('ann', [capability('deploy').handle(() => 'deployed')]).start(world.client);
  await world.client.autonomy.allow('deploy', { risk: 0.3, ...terms });
  const task = await world.client.submit('deploy', {}, { requiresApproval: true, risk: 0 });
  await world.advance(30_000);
  expect(await world.client.task(task)).toMatchObject({ status });
});

describe('after a refusal, a pattern', () => {
  const ok = { approval: 'Release?' };
  const [release, report] = [{ task: 'release' }, { task: 'report', input: { approved: '${steps.ok}' } }];
  const loop = { repeat: { most: 1, until: '${steps.ok}', steps: { ok } } };

  it.each([
    ['whose result a later step reads', { ok, release, report }, 'dead', []],
    ['that one step tests', { ok, report: { ...report, when: '${!steps.ok}' }, release }, 'dead', ['report']],
    ['in the last round of a loop', { loop, release }, 'dead', []],
    [
      'that every step tests',
      {
        ok,
        refused: { value: '${!steps.ok}' },
        release: { ...release, when: '${steps.ok}' },
        report: { ...report, when: '${steps.refused}' },
      },
      'completed',
      ['report'],
    ],
  ])('releases nothing: an approval %s', async (_, steps, status, expected) => {
    const ran: string[] = [];
    const offers = ['release', 'report'].map((name) => capability(name).handle(() => ran.push(name)));
    await agent('ann', [patterns(), ...offers]).start(world.client);
    const { id } = await world.client.submit('run-pattern', { pattern: { pattern: 'ship', steps }, input: {} });
    const [key] = await keysOf(id);
    await world.client.refuse(id, { key, reason: 'not today' });
    expect([(await world.until(world.client.outcome(id))).status, ran]).toEqual([status, expected]);
  });
});
