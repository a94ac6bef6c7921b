// What a graph emits: a reader keeps the output of exactly the node runs and model calls that counted.
import { SimpleChatModel } from '@langchain/core/language_models/chat_models';
import { tool } from '@langchain/core/tools';
import { FakeListChatModel } from '@langchain/core/utils/testing';
import { entrypoint, interrupt, type LangGraphRunnableConfig, START, StateGraph, task } from '@langchain/langgraph';
import { applyEntries, type StreamEntry } from '../../../src/index.js';
import { contextOf, type Graph, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { FAST_RETRY, parallel, Stage, State } from './stage.js';

type Runtime = LangGraphRunnableConfig;

let stage: Stage;
beforeEach(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.close());

const model = (answer: string) => new FakeListChatModel({ responses: [answer] });
const failsFirst = (times = 1) => {
  let calls = 0;
  return (): void => {
    if (++calls <= times) throw new Error('flaky');
  };
};

function sequence(nodes: Record<string, Graph | ((state: unknown, runtime: Runtime) => unknown)>, options?: object) {
  const builder = new StateGraph(State);
  let previous: string = START;
  for (const [name, node] of Object.entries(nodes)) {
    builder.addNode(name, node as never).addEdge(previous as never, name as never);
    previous = name;
  }
  return builder.compile(options);
}

const says =
  (text: string, then = (): unknown => undefined) =>
  async () => {
    await model(text).invoke('');
    then();
    return {};
  };

async function submit(graph: Graph, stream = true) {
  await stage.start(graphCapability('graph', graph, { ...FAST_RETRY, stream }));
  return stage.client.submit('graph', { log: [] });
}

async function entriesOf(task: { id: string }): Promise<StreamEntry[]> {
  const entries: StreamEntry[] = [];
  for await (const entry of stage.client.stream(task.id)) entries.push(entry);
  return entries;
}

/** The text that a reader who follows the task is left with. A later reader must get the same. */
async function textOf(task: { id: string }): Promise<string> {
  const live = await entriesOf(task);
  expect(live.at(-1)).toMatchObject({ state: 'completed' });
  expect(applyEntries(await entriesOf(task))).toEqual(applyEntries(live));
  return applyEntries(live)
    .map(({ data }) => data)
    .join('');
}

it('emits tokens and custom data under the name of their node', async () => {
  const search = tool(async (_, runtime: Runtime) => runtime.writer!({ found: 2 }), { name: 'search' });
  const graph = sequence({
    plan: async () => ({
      log: [
        (
          await model('secret')
            .withConfig({ tags: ['nostream'] })
            .invoke('')
        ).text,
      ],
    }),
    search: async () => void (await search.invoke('')),
    write: says('Hi'),
  });
  expect(applyEntries(await entriesOf(await submit(graph)))).toMatchObject([
    { step: 'search', data: { found: 2 } },
    { step: 'write', data: 'H' },
    { step: 'write', data: 'i' },
  ]);
});

it('emits the whole answer of a model that cannot stream', async () => {
  const answer = 'é'.repeat(70_000);
  class Whole extends SimpleChatModel {
    _llmType() {
      return 'whole';
    }
    async _call() {
      return answer;
    }
  }
  expect(await textOf(await submit(sequence({ write: async () => void (await new Whole({}).invoke('')) })))).toBe(
    answer,
  );
});

it('without the option, streams only context.emit(), and keeps it across attempts', async () => {
  const graph = sequence({
    async first(_, runtime) {
      runtime.writer!('not this');
      await contextOf(runtime)!.emit('kept');
    },
    second: says('nor this', failsFirst()),
  });
  expect(await textOf(await submit(graph, false))).toBe('kept');
});

it.each<[string, () => Graph]>([
  ['the task is retried', () => sequence({ a: says('a'), b: says('b', failsFirst(2)), c: says('c') })],
  [
    'LangGraph retries the node',
    () =>
      parallel(
        { a: says('abc', failsFirst(2)) },
        { retryPolicy: { initialInterval: 1, jitter: false, logWarning: false } },
      ),
  ],
  [
    'a subgraph resumes',
    () => sequence({ inner: sequence({ a: says('a'), b: says('b', failsFirst()) }), c: says('c') }),
  ],
  [
    'a subgraph without checkpoints starts again',
    () =>
      sequence({
        inner: sequence({ a: says('a'), b: says('b', failsFirst()) }, { checkpointer: false }),
        c: says('c'),
      }),
  ],
  [
    'a node fails after its subgraph',
    () => {
      const [inner, fail] = [sequence({ a: says('a'), b: says('b') }), failsFirst()];
      return sequence({ outer: async () => inner.invoke({}).then(says('c', fail)) });
    },
  ],
  [
    'an entrypoint is replayed',
    () => {
      const [a, b] = [task('a', says('a')), task('b', says('b', failsFirst()))];
      return entrypoint({ name: 'main' }, async () =>
        a()
          .then(() => b())
          .then(says('c')),
      ) as Graph;
    },
  ],
  [
    'a node is retried after once() has called a model',
    () => {
      const [failsWithin, failsAfter] = [failsFirst(), failsFirst()];
      return sequence({
        async write(_, runtime) {
          await contextOf(runtime)!.once('draft', says('ab', failsWithin));
          await says('c', failsAfter)();
        },
      });
    },
  ],
  [
    'a node continues after once() has failed',
    () =>
      sequence({
        write: (_, runtime) => contextOf(runtime)!.once('draft', says('wrong', failsFirst())).catch(says('abc')),
      }),
  ],
  [
    'a model breaks off and another takes over',
    () => {
      class Broken extends FakeListChatModel {
        override async *_streamResponseChunks(...args: Parameters<FakeListChatModel['_streamResponseChunks']>) {
          yield* super._streamResponseChunks(...args);
          throw new Error('cut');
        }
      }
      const both = new Broken({ responses: ['wrong'] }).withFallbacks([model('abc')]);
      return sequence({ write: async () => void (await both.invoke('')) });
    },
  ],
])('emits nothing twice if %s', async (_, graph) => {
  expect(await textOf(await submit(graph()))).toBe('abc');
});

it('keeps the output of an interrupted node while it waits, and replaces it when the node runs again', async () => {
  const graph = sequence({
    a: says('a'),
    async b(_, runtime) {
      runtime.writer!('b');
      await model(`${interrupt('Continue?')}`).invoke('');
    },
  });
  const submitted = await submit(graph);
  await stage.asked(submitted, 'Continue?');
  await stage.untilSuspended(submitted);
  const waiting: unknown[] = [];
  for await (const entry of stage.client.stream(submitted))
    if (entry.type === 'chunk' && waiting.push(entry.data) === 2) break;
  expect(waiting).toEqual(['a', 'b']);
  const text = textOf(submitted);
  await stage.answer(submitted, 'Continue?', 'c');
  expect(await text).toBe('abc');
});

it('fails a node whose custom data is refused', async () => {
  const submitted = await submit(sequence({ a: (_, runtime) => void runtime.writer!('x'.repeat(70_000)) }));
  expect((await entriesOf(submitted)).at(-1)).toMatchObject({ state: 'dead', error: { code: 'OUTPUT_TOO_LARGE' } });
});
