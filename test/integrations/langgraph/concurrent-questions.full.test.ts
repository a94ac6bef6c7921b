// Concurrent code asks about two payments, in an order that differs between the runs of its node. A person approves
// only Ann's. Bob is never paid: the graph finishes with the right answers, or stops with a clear error.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { AIMessage } from '@langchain/core/messages';
import { tool } from '@langchain/core/tools';
import { entrypoint, interrupt, task } from '@langchain/langgraph';
import { ToolNode } from '@langchain/langgraph/prebuilt';
import * as fc from 'fast-check';
import { z } from 'zod';
import { type Graph, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { caseCount } from '../../support/seeds.js';
import { parallel, Stage } from './stage.js';

jest.setTimeout(60_000);

const NAMES = ['ann', 'bob'];
interface Desk {
  /** Takes a time that differs between runs. */
  lookUp(who: string): Promise<void>;
  pay(who: string, answer: unknown): string;
}

const ask = (who: string): unknown => interrupt(`Pay ${who}?`, { responseSchema: z.boolean().or(z.string()) });
const inNode = (body: () => Promise<unknown>) => parallel({ body: () => body().then(() => ({})) });
const forAll = (desk: Desk, asks: (who: string) => unknown) => () =>
  Promise.all(
    NAMES.map(async (who) => {
      await desk.lookUp(who);
      return desk.pay(who, await asks(who));
    }),
  );

function toolNode(body: (who: string) => Promise<string>) {
  const pay = tool(({ who }) => body(who), { name: 'pay', schema: z.object({ who: z.string() }) });
  const tool_calls = NAMES.map((who) => ({ id: who, name: 'pay', args: { who } }));
  return inNode(() => new ToolNode([pay]).invoke([new AIMessage({ content: '', tool_calls })]));
}

const RACING: Record<string, (desk: Desk) => Graph> = {
  'Promise.all()': (desk) => inNode(forAll(desk, ask)),
  'a subgraph that has it': (desk) => parallel({ inner: inNode(forAll(desk, ask)) }),
  'tools that it invokes': (desk) => inNode(forAll(desk, (who) => tool(ask, { name: 'ask' }).invoke(who))),
  'a tool node': (desk) =>
    toolNode(async (who) => {
      await desk.lookUp(who);
      return desk.pay(who, ask(who));
    }),
  'tasks of an entrypoint': (desk) => entrypoint('main', forAll(desk, task('ask', ask))),
  'subgraphs that it invokes': (desk) => {
    const asks = parallel({ ask: ({ log }) => ({ log: [String(ask(log[0]!))] }) });
    return inNode(forAll(desk, async (who) => (await asks.invoke({ log: [who] })).log[1] === 'true'));
  },
};

const ORDERED: Record<string, (desk: Desk) => Graph> = {
  'tools that ask immediately': (desk) => toolNode(async (who) => desk.pay(who, ask(who))),
  'a loop beside other work': (desk) => {
    const loop = async () => {
      for (const who of NAMES) await desk.lookUp(who).then(() => desk.pay(who, ask(who)));
    };
    return inNode(() => Promise.all([desk.lookUp('cy'), loop()]));
  },
  'tasks in sequence, beside a slow one': (desk) => {
    const slow = task('slow', () => desk.lookUp('cy'));
    const pay = task('pay', (who: string) => desk.lookUp(who).then(() => desk.pay(who, ask(who))));
    return entrypoint('main', async () => {
      const other = slow();
      for (const who of NAMES) await pay(who);
      await other;
    });
  },
  'tasks that start together': (desk) => {
    const pay = task('pay', (who: string) => desk.lookUp(who).then(() => desk.pay(who, ask(who))));
    return entrypoint('main', () => Promise.all(NAMES.map((who) => pay(who))));
  },
  'subgraphs that start together': (desk) => {
    const pay = (who: string) => inNode(() => desk.lookUp(who).then(() => desk.pay(who, ask(who))));
    return inNode(() => Promise.all(NAMES.map((who) => pay(who).invoke({}))));
  },
};

interface Person {
  /** Otherwise the person decides in the first turn of the event loop in which a question is open. */
  readonly awaitsSuspension: boolean;
  /** Selects the open questions that are decided together. */
  readonly picks: (keys: string[]) => string[];
}

const PICKS: Person['picks'][] = [(keys) => keys, (keys) => keys.slice(0, 1), (keys) => keys.slice(-1)];
const PEOPLE = [true, false].flatMap((awaitsSuspension) => PICKS.map((picks): Person => ({ awaitsSuspension, picks })));

async function decideUntilEnd({ client }: Stage, id: string, { awaitsSuspension, picks }: Person) {
  const decide = (key: string) => client.approve(id, { key, data: key.startsWith('Pay ann?') });
  for (;;) {
    await nextTurn();
    const found = (await client.task(id))!;
    if (found.status === 'completed' || found.status === 'dead') return found;
    if (awaitsSuspension && found.status !== 'suspended') continue;
    for (const { approvals } of await client.approvals()) await Promise.all(picks([...approvals].sort()).map(decide));
  }
}

/** `turns`: of the event loop, for each look-up. One with -1 never ends. */
async function play(graphOf: (desk: Desk) => Graph, turns: readonly number[], person = PEOPLE[0]!) {
  const stage = await Stage.open();
  const paid = new Set<string>();
  let calls = 0;
  const graph = graphOf({
    async lookUp() {
      const count = turns[calls++] ?? 0;
      if (count < 0) await new Promise(() => undefined);
      for (let turn = 0; turn <= count; turn++) await nextTurn();
    },
    pay(who, answer) {
      if (answer === true) paid.add(who);
      return who;
    },
  });
  try {
    await stage.start(graphCapability('desk', graph));
    const { id } = await stage.client.submit('desk', {});
    const { error } = await decideUntilEnd(stage, id, person);
    return { paid: [...paid], error: error?.message };
  } finally {
    await stage.close();
  }
}

it.each(Object.entries(RACING))('no answer reaches another question in %s', async (where, graphOf) => {
  const property = fc.property(fc.array(fc.nat(3), { minLength: 8, maxLength: 8 }), async (turns) => {
    const { paid, error } = await play(graphOf, turns);
    expect(paid).not.toContain('bob');
    if (error === undefined) expect(paid).toEqual(['ann']);
    else expect(error).toContain('Concurrent code of one node');
  });
  // In the example, Bob's branch does not reach its question until it overtakes Ann's.
  // A tool node waits for all its calls.
  const delay = where === 'a tool node' ? 100 : -1;
  await fc.assert(property, { numRuns: caseCount(6), examples: [[[0, delay, 3, 0]]] });
});

it.each(Object.entries(ORDERED))('each question has its answer in %s', async (_, graphOf) => {
  for (const person of PEOPLE) expect(await play(graphOf, [0, 3, 3, 0, 1, 2], person)).toEqual({ paid: ['ann'] });
});

it('each question has its answer, however long a subgraph outlasts the question beside it', async () => {
  const lags = fc.array(fc.oneof(fc.nat(3), fc.nat(40)), { minLength: 12, maxLength: 12 });
  const property = fc.property(lags, fc.constantFrom(...PEOPLE), async (turns, person) => {
    expect(await play(ORDERED['subgraphs that start together']!, turns, person)).toEqual({ paid: ['ann'] });
  });
  await fc.assert(property, { numRuns: caseCount(60), endOnFailure: true });
});

it.each<[string, (desk: Desk) => Graph]>([
  [
    'branches that ask immediately',
    (desk) => inNode(() => Promise.all(NAMES.map(async (who) => desk.pay(who, ask(who))))),
  ],
])('refuses %s', async (_, graphOf) => {
  expect(await play(graphOf, [])).toEqual({ paid: [], error: expect.stringContaining('Concurrent code') });
});

it('stops in another process if a branch has asked after the suspension, until the task is replayed', async () => {
  const stage = await Stage.open();
  try {
    let release!: () => void;
    const slow = new Promise<void>((resolve) => (release = resolve));
    const lookUp = async (who: string) => (who === 'bob' ? slow : undefined);
    const first = await stage.start(graphCapability('desk', inNode(forAll({ lookUp, pay: String }, ask))));
    const submitted = await stage.client.submit('desk', {});
    await stage.untilSuspended(submitted);
    release();
    await first.stop();
    await stage.start(graphCapability('desk', parallel({ body: () => ({ log: [ask('ann')] }) })));
    await stage.answer(submitted, 'Pay ann?', 'yes');
    expect((await stage.client.outcome(submitted.id)).error?.message).toContain('Concurrent code');
    await stage.replay(submitted);
    expect(await stage.client.result(submitted)).toEqual({ log: ['yes'] });
  } finally {
    await stage.close();
  }
});
