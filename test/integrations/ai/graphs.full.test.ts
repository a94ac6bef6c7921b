// Calls of muster/ai in the nodes of graphs.
//
// Invariant: whenever a node runs again, no finished call is repeated, and the result and the streamed text are those of
// an undisturbed run.
import { END, interrupt, type LangGraphRunnableConfig, Send, START, StateGraph } from '@langchain/langgraph';
import { generateText, stepCountIs, streamText } from 'ai';
import { agent, applyEntries, type Context, capability, type Offer, type StreamEntry } from 'muster';
import { durable } from 'muster/ai';
import { ask, contextOf, graphCapability } from 'muster/langgraph';
import { ManualWorld } from 'muster/testing';
import { parallel, Stage, State } from '../langgraph/stage.js';
import { interrupt as loseAttempt, scripted, toolOf } from './scripted.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

/** Runs the first offer, and approves one request every few seconds. */
async function complete(offers: Offer[], options = {}) {
  const { client } = world;
  const running = await agent('ann', offers).start(client);
  const { id } = await client.submit('graph', { log: [] }, options);
  const status = async () => (await world.until(client.task(id)))!.status;
  async function respond(): Promise<void> {
    const budget = await client.budgets.get(id);
    if (budget.status === 'asking') return void (await client.budgets.raise(id, { tokens: 10_000 }));
    const key = (await client.approvals()).find(({ task }) => task === id)?.approvals[0];
    if (key !== undefined) await client.approve(id, { key });
  }
  for (let i = 0; i < 30 && !['completed', 'dead'].includes(await status()); i++) {
    await world.advance(3000);
    await world.until(respond());
  }
  expect(['completed', 'dead']).toContain(await status());
  const { log } = (await world.until(client.result(id))) as { log: string[] };
  const entries: StreamEntry[] = [];
  async function read(): Promise<void> {
    for await (const entry of client.stream(id)) entries.push(entry);
  }
  await world.until(read());
  await world.until(running.stop());
  return { log: log.toSorted(), texts: applyEntries(entries, []).flatMap(({ data }) => Object(data).delta ?? []) };
}

type Node = (state: typeof State.State, runtime: LangGraphRunnableConfig) => Promise<{ log: string[] }>;
const SHAPES = {
  'parallel nodes': (node: Node) => parallel({ a: node, b: node }),
  subgraphs: (node: Node) => parallel({ a: parallel({ inner: node }), b: parallel({ inner: node }) }),
  'a loop': (node: Node) =>
    new StateGraph(State)
      .addNode('a', node)
      .addEdge(START, 'a')
      .addConditionalEdges('a', ({ log }) => (log.length < 2 ? 'a' : END))
      .compile(),
  'a fan-out': (node: Node) =>
    new StateGraph(State)
      .addNode('a', node)
      .addConditionalEdges(START, () => [new Send('a', { log: [] }), new Send('a', { log: [] })])
      .compile(),
};

describe.each(Object.entries(SHAPES))('in %s', (_, shape) => {
  it.each([
    ['an attempt is lost', 7, {}],
    ['the budget asks for more', 0, { budget: { tokens: 60 }, onBudgetSpent: 'ask' }],
  ])('keeps the answers that a person is asked about, if %s', async (_, lostAt, options) => {
    let calls = 0;
    const done: string[] = [];
    async function work(context: Context, what: string): Promise<string> {
      const isLost = ++calls === lostAt;
      await new Promise<void>((resolve) => world.clock.after(isLost ? 27 : 20, resolve));
      if (isLost) loseAttempt(context);
      context.signal.throwIfAborted();
      return `${what} ${done.push(what)}`;
    }
    const node: Node = async (_, runtime) => {
      const context = contextOf(runtime)!;
      const ai = durable(context);
      const model = ai.model(
        scripted(async ({ question, results }) => {
          const text = await work(context, question);
          return question === 'research' && results.length === 0 ? [['look', {}]] : text;
        }),
        { emit: true },
      );
      const tools = ai.tools({ look: toolOf(() => work(context, 'look')) }, { approve: ['look'] });
      const say = (prompt: string) =>
        streamText({ model, tools, prompt, stopWhen: stepCountIs(3), maxOutputTokens: 5, onError() {} }).text;
      const texts = [await say('research'), await say('draft')];
      interrupt(`Send ${texts}?`);
      texts.push(await say('letter'));
      interrupt('Really?');
      return { log: [texts.join()] };
    };
    const { log, texts } = await complete([graphCapability('graph', shape(node))], options);
    expect(done.toSorted()).toEqual(['draft', 'letter', 'look', 'research', 'research'].flatMap((one) => [one, one]));
    expect(texts.toSorted()).toEqual(log.flatMap((line) => line.split(',')).sort());
  });
});

it('keeps the answer that a person has approved while another node was running', async () => {
  const { client } = world;
  const model = scripted(() => `draft ${model.calls.length}`);
  const graph = parallel({
    async mail(_, runtime) {
      const text = await streamText({
        model: durable(contextOf(runtime)!).model(model, { emit: true }),
        prompt: 'draft',
      }).text;
      interrupt('Send?');
      return { log: [text] };
    },
    async other() {
      interrupt('Begin?');
      await new Promise<void>((resolve) => world.clock.after(10_000, resolve));
      return {};
    },
  });
  await agent('ann', graphCapability('graph', graph)).start(client);
  const task = await client.submit('graph', {});
  for (const question of ['Begin?', 'Send?']) {
    await world.advance(3000);
    const key = (await client.approvals())[0]!.approvals.find((one) => one.startsWith(question))!;
    expect(await client.approve(task, { key })).toBe(true);
  }
  await world.advance(10_000);
  expect([await world.until(client.result(task)), model.calls.length]).toEqual([{ log: ['draft 1'] }, 1]);
});

it('keeps chunks from once() ahead of those of a finished call', async () => {
  const graph = parallel({
    async mail(_, runtime) {
      const context = contextOf(runtime)!;
      await context.once('heading', () => context.emit({ delta: 'heading' }));
      await streamText({
        model: durable(context).model(
          scripted(() => 'body'),
          { emit: true },
        ),
        prompt: 'draft',
      }).text;
      return { log: [String(interrupt('Send?'))] };
    },
  });
  expect((await complete([graphCapability('graph', graph)])).texts).toEqual(['heading', 'body']);
});

it('asks the model again when the retry policy of a node repeats it', async () => {
  const model = scripted(() => `answer ${model.calls.length}`);
  const check: Node = async (_, runtime) => {
    const { text } = await generateText({
      model: durable(contextOf(runtime)!).model(model, { emit: true }),
      prompt: 'draft',
    });
    if (text === 'answer 1') throw new Error('unusable');
    return { log: [text] };
  };
  const graph = parallel({ check }, { retryPolicy: { initialInterval: 1, jitter: false, logWarning: false } });
  // LangGraph waits on the real clock.
  const stage = await Stage.open();
  await stage.start(graphCapability('graph', graph));
  const result = await stage.client.result(await stage.client.submit('graph', {}));
  await stage.close();
  expect(result).toEqual({ log: ['answer 2'] });
});

describe('ask() in a tool', () => {
  const poll = () => {
    let count = 0;
    return capability('poll').handle((input) => `${input} ${++count}`);
  };
  const loop = async (runtime: LangGraphRunnableConfig, rounds: number, approve: string[]) => {
    const ai = durable(contextOf(runtime)!);
    const { text } = await generateText({
      model: ai.model(scripted(({ results }) => (results.length < rounds ? [['look', {}]] : results.join()))),
      tools: ai.tools({ look: toolOf(() => ask(world.client, 'poll', 'status', runtime)) }, { approve }),
      stopWhen: stepCountIs(5),
      prompt: 'research',
    });
    return text;
  };

  it('does not receive the result of an earlier call of the tool', async () => {
    const graph = parallel({ a: async (_, runtime) => ({ log: [await loop(runtime, 2, ['look'])] }) });
    expect((await complete([graphCapability('graph', graph), poll()])).log).toEqual(['status 1,status 2']);
  });

  it('does not give its result to the call after a question', async () => {
    const graph = parallel({
      async a(_, runtime) {
        const text = await loop(runtime, 1, []);
        interrupt('Continue?');
        return { log: [text, await ask(world.client, 'poll', 'weather', runtime)] };
      },
    });
    expect((await complete([graphCapability('graph', graph), poll()])).log).toEqual(['status 1', 'weather 2']);
  });
});

it('lends the slot while a tool waits for a person', async () => {
  const graph = parallel({
    async a(_, runtime) {
      const context = contextOf(runtime)!;
      const ai = durable(context);
      const { text } = await generateText({
        model: ai.model(scripted(({ results }) => results[0] ?? [['confirm', {}]])),
        tools: ai.tools({ confirm: toolOf(() => context.approval('sure')) }),
        stopWhen: stepCountIs(3),
        prompt: 'refund',
      });
      return { log: [text] };
    },
  });
  const { client } = world;
  const offers = [graphCapability('graph', graph), capability('other').handle(() => 'ran')];
  await agent('ann', offers, { concurrency: 1 }).start(client);
  const task = await client.submit('graph', {});
  await world.advance(3000);
  const other = await client.submit('other', {});
  await world.advance(3000);
  const { status } = (await client.task(other.id))!;
  expect(await client.approve(task)).toBe(true);
  expect([status, await world.until(client.result(task))]).toEqual(['completed', { log: ['true'] }]);
});

it('a node runs again if its stream has timed out', async () => {
  const model = scripted(() => (model.calls.length === 1 ? new Promise<never>(() => undefined) : 'answer'));
  const node: Node = async (_, runtime) => {
    const context = contextOf(runtime)!;
    const timer = new AbortController();
    context.client.instance.ports.clock.after(500, () => timer.abort(new DOMException('late', 'TimeoutError')));
    const { textStream } = streamText({ model: durable(context).model(model), prompt: 'a', abortSignal: timer.signal });
    let text = '';
    for await (const delta of textStream) text += delta;
    return { log: [text] };
  };
  expect((await complete([graphCapability('graph', parallel({ a: node }))])).log).toEqual(['answer']);
});
