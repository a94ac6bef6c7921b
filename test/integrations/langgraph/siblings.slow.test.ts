// Work that runs beside a failure finishes and is recorded, so that the retry does not repeat it.
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { type Context, capability, type Offer } from 'muster';
import { contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { FAST_RETRY, parallel, Stage } from './stage.js';

type Tool = (context: Context) => Promise<object>;
const nodesOf = (tools: Tool[]) =>
  parallel(
    Object.fromEntries(tools.map((tool, i) => [`tool${i}`, (_: unknown, run: object) => tool(contextOf(run)!)])),
  );
const recorded = (tools: Tool[]): Tool[] =>
  tools.map((tool, i) => (context) => context.once(`${i}`, () => tool(context)));
const handler = (tools: Tool[]) =>
  capability('desk', FAST_RETRY).handle((_, context) =>
    Promise.all(tools.map((tool) => tool(context))).then(() => null),
  );

it.each<[string, (tools: Tool[]) => Offer]>([
  ['once() in a handler', (tools) => handler(recorded(tools))],
  ['once() in nodes', (tools) => graphCapability('desk', nodesOf(recorded(tools)), FAST_RETRY)],
  ['nodes', (tools) => graphCapability('desk', nodesOf(tools), FAST_RETRY)],
  [
    'nodes of subgraphs',
    (tools) =>
      graphCapability('desk', parallel({ a: nodesOf(tools.slice(0, 2)), b: nodesOf(tools.slice(2)) }), FAST_RETRY),
  ],
])('each effect happens once: %s', async (_, offerOf) => {
  const plan = fc.array(fc.record({ turns: fc.nat(40), fails: fc.boolean() }), { minLength: 3, maxLength: 4 });
  const property = fc.property(plan, async (plans) => {
    const stage = await Stage.open();
    const effects: number[] = [];
    const failed = new Set<number>();
    const tools = plans.map(({ turns, fails }, i) => async () => {
      const isFailing = fails && !failed.has(i);
      if (isFailing) failed.add(i);
      else effects.push(i);
      for (let turn = 0; turn < turns; turn++) await nextTurn();
      if (isFailing) throw new Error('busy');
      return {};
    });
    try {
      await stage.start(offerOf(tools));
      await stage.client.result(await stage.client.submit('desk', {}));
      expect(effects.sort()).toEqual([...plans.keys()]);
    } finally {
      await stage.close();
    }
  });
  await fc.assert(property, { numRuns: caseCount(5) });
});

it('begins no further effect once the handler has failed', async () => {
  const stage = await Stage.open();
  const effects: string[] = [];
  const slow: Tool = async ({ once }) => {
    await once('book', async () => {
      await nextTurn();
      await once('pay', () => effects.push('pay'));
    });
    await once('mail', () => effects.push('mail'));
    return {};
  };
  try {
    await stage.start(handler([slow, () => Promise.reject(Object.assign(new Error('No'), { retryable: false }))]));
    const outcome = await stage.client.outcome(await stage.client.submit('desk', {}));
    expect([outcome.error?.message, effects]).toEqual(['No', ['pay']]);
  } finally {
    await stage.close();
  }
});

it('suspends a graph for a larger budget only when its other nodes are recorded', async () => {
  const stage = await Stage.open();
  let payments = 0;
  const pays: Tool = async () => {
    payments += 1;
    for (let turn = 0; turn < 50_000; turn++) await nextTurn();
    return {};
  };
  const reserves: Tool = (context) => context.reserve({ tokens: 10 }).then(() => ({}));
  try {
    await stage.start(graphCapability('desk', nodesOf([pays, reserves])));
    const task = await stage.client.submit('desk', {}, { budget: { tokens: 1 }, onBudgetSpent: 'ask' });
    await stage.untilSuspended(task);
    await stage.client.budgets.raise(task.id, { tokens: 100 });
    await stage.client.result(task);
    expect(payments).toBe(1);
  } finally {
    await stage.close();
  }
});

it('keeps a node in memory while its task is suspended', async () => {
  const stage = await Stage.open();
  let charges = 0;
  const pay: Tool = async (context) => {
    charges += 1;
    await context.approval('ship', { question: 'Ship it?' });
    return {};
  };
  try {
    await stage.start(graphCapability('desk', nodesOf([pay])));
    const task = await stage.client.submit('desk', {});
    await eventually(
      () => stage.client.task(task),
      (found) => found?.status === 'suspended',
    );
    await stage.client.approve(task);
    await stage.client.result(task);
    expect(charges).toBe(1);
  } finally {
    await stage.close();
  }
});
