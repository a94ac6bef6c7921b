// With `thread`, a model sees one valid conversation, however its turns fail, and no finished tool is called again.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, type BaseMessage, type ToolMessage } from '@langchain/core/messages';
import { tool } from '@langchain/core/tools';
import {
  interrupt,
  MessagesAnnotation,
  MessagesDeltaValue,
  START,
  StateGraph,
  StateSchema,
} from '@langchain/langgraph';
import { ToolNode, toolsCondition } from '@langchain/langgraph/prebuilt';
import * as fc from 'fast-check';
import { createAgent } from 'langchain';
import { z } from 'zod';
import { storeReader } from '../../../src/app/stores.js';
import { NonRetryableError } from '../../../src/index.js';
import { ask, type Graph, graphCapability, MusterSaver } from '../../../src/integrations/langgraph/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { FAST_RETRY, parallel, Stage, type State } from './stage.js';

/** What happens in a turn. In each, the model first books twice, in parallel. */
const FATES = ['completes', 'is retried', 'dies', 'is cancelled in a tool'] as const;
type Fate = (typeof FATES)[number];

class Hotel extends BaseChatModel {
  readonly requests: BaseMessage[][] = [];
  readonly bookings: string[] = [];
  readonly #failed = new Set<string>();

  readonly book = tool(
    async ({ room, hangs }, { signal }) => {
      this.bookings.push(room);
      if (hangs) await new Promise((_, reject) => signal!.addEventListener('abort', () => reject(signal!.reason)));
      return `booked ${room}`;
    },
    { name: 'book', description: 'Books a room.', schema: z.object({ room: z.string(), hangs: z.boolean() }) },
  );

  _llmType() {
    return 'scripted';
  }

  override bindTools() {
    return this;
  }

  async _generate(messages: BaseMessage[]) {
    this.requests.push(messages);
    const [turn, fate] = messages.findLast(({ type }) => type === 'human')!.text.split(':') as [string, Fate];
    const call = (room: string, hangs: boolean) => ({ id: room, name: 'book', args: { room, hangs } });
    const tool_calls = [call(`${turn}a`, false), call(`${turn}b`, fate === 'is cancelled in a tool')];
    const isFirst = messages.at(-1)!.type === 'human';
    if (!isFirst && fate === 'dies') throw new NonRetryableError('Invalid request');
    if (!isFirst && fate === 'is retried' && !this.#failed.has(turn)) {
      this.#failed.add(turn);
      throw new Error('Overloaded');
    }
    return { generations: [{ text: '', message: new AIMessage(isFirst ? { content: '', tool_calls } : 'Done') }] };
  }
}

const loop = (model: Hotel, state: unknown) =>
  new StateGraph(state as typeof MessagesAnnotation)
    .addNode('model', async ({ messages }) => ({ messages: [await model.invoke(messages)] }))
    .addNode('tools', new ToolNode([model.book]))
    .addEdge(START, 'model')
    .addConditionalEdges('model', toolsCondition)
    .addEdge('tools', 'model');

const GRAPHS: Record<string, (model: Hotel) => Graph> = {
  agent: (model) => createAgent({ model, tools: [model.book] }),
  ToolNode: (model) => loop(model, MessagesAnnotation).compile(),
  DeltaChannel: (model) => loop(model, new StateSchema({ messages: MessagesDeltaValue })).compile(),
  subgraph(model) {
    const inner = loop(model, MessagesAnnotation).compile({ checkpointer: true });
    return new StateGraph(MessagesAnnotation)
      .addNode('inner', async ({ messages }) => void (await inner.invoke({ messages: messages.slice(-1) })))
      .addEdge(START, 'inner')
      .compile();
  },
};

let stage: Stage;
beforeEach(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.close());

/** Waits until the result of a tool call is in the thread. */
async function untilKept(thread_id: string, result: string): Promise<void> {
  const has = async (): Promise<boolean> => {
    for await (const { pendingWrites } of new MusterSaver(stage.client).list({ configurable: { thread_id } }))
      if (JSON.stringify(pendingWrites).includes(result)) return true;
    return false;
  };
  await eventually(has, Boolean);
}

const lineOf = (message: BaseMessage): string =>
  (message as ToolMessage).status === 'error' ? 'unknown' : message.text || 'calls';

function expectedLines(fate: Fate, turn: number): string[] {
  const second = fate === 'is cancelled in a tool' ? 'unknown' : `booked ${turn}b`;
  const end = fate === 'completes' || fate === 'is retried' ? ['Done'] : [];
  return [`${turn}:${fate}`, 'calls', `booked ${turn}a`, second, ...end];
}

it('gives the model each message once, and a result for each call', async () => {
  let chats = 0;
  const examples = Object.keys(GRAPHS).map((shape): [string, Fate[]] => [shape, FATES.toReversed()]);
  const property = fc.property(
    fc.constantFrom(...Object.keys(GRAPHS)),
    fc.array(fc.constantFrom(...FATES), { maxLength: 3 }),
    async (shape, given) => {
      const fates: Fate[] = [...given, 'completes'];
      const name = `chat-${chats++}`;
      const model = new Hotel({ maxRetries: 0 });
      await stage.start(graphCapability(name, GRAPHS[shape]!(model), { ...FAST_RETRY, thread: () => name }));
      for (const [turn, fate] of fates.entries()) {
        const messages = [{ role: 'user', content: `${turn}:${fate}` }];
        const task = await stage.client.submit(name, { messages }, { orderKey: name });
        if (fate === 'is cancelled in a tool') {
          await untilKept(name, `booked ${turn}a`);
          await eventually(async () => model.bookings.includes(`${turn}b`), Boolean);
          await stage.client.cancel(task);
        }
        await stage.client.outcome(task);
      }
      expect(model.requests.at(-1)!.map(lineOf)).toEqual(fates.flatMap(expectedLines).slice(0, -1));
      expect(model.bookings.toSorted()).toEqual(fates.flatMap((_, turn) => [`${turn}a`, `${turn}b`]));
    },
  );
  await fc.assert(property, { examples, numRuns: examples.length + caseCount(10), endOnFailure: true });
}, 120_000);

describe('a turn', () => {
  const thread = () => 'ann';
  const say = (word: string, options = {}) => stage.client.submit('chat', { log: [word] }, options);
  const logOf = async (task: Promise<{ id: string }> | { id: string }) =>
    ((await stage.client.result((await task).id)) as typeof State.State).log;

  it('continues the thread of its own tenant', async () => {
    const graph = parallel({ name: (_, { configurable }) => ({ log: [configurable!.thread_id] }) });
    await stage.start(graphCapability('chat', graph, { thread }));
    await logOf(say('a', { tenant: 'acme' }));
    expect(await logOf(say('b', { tenant: 'bits' }))).toEqual(['b', 'ann']);
    expect(await logOf(say('c', { tenant: 'acme' }))).toEqual(['a', 'ann', 'c']);
    const saver = new MusterSaver(stage.client, { tenant: 'bits' });
    const read = await saver.getTuple({ configurable: { thread_id: 'ann' } });
    expect(read!.checkpoint.channel_values.log).toEqual(['b', 'ann']);
  });

  it('waits for an earlier one that is being retried, without an order key', async () => {
    let second: Promise<{ id: string }> | undefined;
    const graph = parallel({
      async answer({ log }) {
        if (second !== undefined) return { log: [`after ${log.at(-1)}`] };
        second = say('b');
        await second;
        throw new Error('Overloaded');
      },
    });
    await stage.start(graphCapability('chat', graph, { thread, retry: { base_ms: 200 } }));
    await logOf(say('a'));
    expect(await logOf(second!)).toEqual(['a', 'after a', 'b', 'after b']);
  });

  const asking = parallel({ ask: ({ log }) => ({ log: log.at(-1) === 'pay' ? [interrupt('Pay?')] : [] }) });

  it('restores a thread that has expired while it waited for a person', async () => {
    await stage.start(graphCapability('chat', asking, { thread }));
    await logOf(say('a'));
    const task = await say('pay');
    await stage.untilSuspended(task);
    await new MusterSaver(stage.client).deleteThread('ann');
    await stage.answer(task, 'Pay?', 'yes');
    await logOf(task);
    expect(await logOf(say('b'))).toEqual(['a', 'pay', 'yes', 'b']);
  });

  it('fails if a later one has replaced it', async () => {
    await stage.start(graphCapability('chat', asking, { thread }));
    const task = await say('pay');
    await stage.untilSuspended(task);
    await logOf(say('b'));
    await stage.answer(task, 'Pay?', 'yes');
    expect(await stage.client.outcome(task)).toMatchObject({ status: 'dead', error: { code: 'GRAPH_CHANGED' } });
    const { hint } = await explain(storeReader(stage.client.instance), task.id);
    expect(hint).toBe(`muster dlq discard ${task.id} --because overtaken`);
    const letters = await DeadLetters.of(stage.client.instance);
    expect(await letters.notice(await letters.show(task.id))).toMatchObject({ readsInput: false });
    expect(await logOf(say('c'))).toEqual(['pay', 'b', 'c']);
  });

  it('cannot be the subtask of another turn of its thread', async () => {
    const outer = parallel({ call: (_, runtime) => ask(stage.client, 'inner', { log: [] }, runtime) });
    await stage.start(
      graphCapability('chat', outer, { thread }),
      graphCapability('inner', parallel({ idle: () => ({}) }), { thread }),
    );
    expect((await stage.client.outcome(await say('a'))).error?.message).toContain('its subtask cannot be one too');
  });
});
