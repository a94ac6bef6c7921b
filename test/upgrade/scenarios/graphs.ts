// LangGraph threads: of tasks, and of a graph that a program runs itself.
import { Annotation, interrupt, START, StateGraph } from '@langchain/langgraph';
import type { Client, Offer } from 'muster';
import { ask, contextOf, graphCapability, MusterSaver } from 'muster/langgraph';
import type { Scenario, Script } from './scenario.js';

const State = Annotation.Root({
  scenario: Annotation<string>(),
  log: Annotation<unknown[]>({ reducer: (before, added) => [...before, ...added], default: () => [] }),
});
const QUESTION = 'What is the title?';

export function graphOffers(scriptOf: (scenario: string) => Script): Offer[] {
  const effect = (name: string) => (state: typeof State.State) => ({ log: [scriptOf(state.scenario).effect(name)] });
  const interrupts = new StateGraph(State)
    .addNode('first', effect('first'))
    .addNode('title', () => ({ log: [interrupt(QUESTION)] }))
    .addNode('last', effect('last'))
    .addEdge(START, 'first')
    .addEdge('first', 'title')
    .addEdge('title', 'last');
  const asks = new StateGraph(State)
    .addNode('first', effect('first'))
    .addNode('delegate', async ({ scenario }, runtime) => {
      const { job } = scriptOf(scenario);
      const { client } = contextOf(runtime)!;
      return { log: [await ask(client, 'work', job('a'), runtime), await ask(client, 'queued', job('b'), runtime)] };
    })
    .addNode('last', effect('last'))
    .addEdge(START, 'first')
    .addEdge('first', 'delegate')
    .addEdge('delegate', 'last');
  return [graphCapability('graph-interrupt', interrupts.compile()), graphCapability('graph-ask', asks.compile())];
}

/** Adds a message to a conversation without a task. Resolves to all its messages. */
async function say(client: Client, message: string): Promise<unknown[]> {
  const graph = new StateGraph(State)
    .addNode('reply', ({ log }) => ({ log: [`reply to ${log.at(-1)}`] }))
    .addEdge(START, 'reply')
    .compile({ checkpointer: new MusterSaver(client) });
  return (await graph.invoke({ log: [message] }, { configurable: { thread_id: 'conversation' } })).log;
}

export const graphs: Scenario[] = [
  {
    name: 'a graph that waits in interrupt()',
    arrange: (s) => s.startUntilSuspended('graph-interrupt'),
    async check(s) {
      await s.isAsking(QUESTION);
      expect(await s.client.approve(s.id, { note: 'Release notes' })).toBe(true);
      await s.completes({ scenario: s.scenario, log: ['first done', 'Release notes', 'last done'] }, ['last']);
    },
  },
  {
    name: 'a graph with an answer to interrupt() that no agent has seen',
    arrange: (s) => s.startUntilSuspended('graph-interrupt'),
    whileDown: (s) => s.client.approve(s.id, { note: 'Changelog' }),
    check: (s) => s.completes({ scenario: s.scenario, log: ['first done', 'Changelog', 'last done'] }, ['last']),
  },
  {
    name: 'a graph that was killed in the second ask() of a node',
    async arrange(s) {
      await s.start('graph-ask');
      await s.untilJob('b', 'dispatched');
    },
    check: (s) =>
      s.completes({ scenario: s.scenario, log: ['first done', 'a done', 'b done', 'last done'] }, ['b', 'last']),
  },
  {
    name: 'a graph thread without a task',
    arrange: (s) => say(s.client, 'one'),
    async check(s) {
      expect(await say(s.client, 'two')).toEqual(['one', 'reply to one', 'two', 'reply to two']);
    },
  },
];
