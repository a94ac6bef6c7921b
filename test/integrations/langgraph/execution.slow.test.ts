// The nodes of a graph as rows of its execution.
import { END, interrupt, START, StateGraph } from '@langchain/langgraph';
import { storeReader } from '../../../src/app/stores.js';
import { readLogs } from '../../../src/core/data/output/logs/read.js';
import { capability } from '../../../src/core/worker/capability.js';
import type { NodeRuntime } from '../../../src/integrations/langgraph/contexts.js';
import { ask, contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { execution } from '../../../src/modules/views/executions/contract.js';
import { readExecution } from '../../../src/modules/views/executions/read.js';
import { FAST_RETRY, parallel, Stage, State } from './stage.js';

let stage: Stage;
beforeEach(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.close());

const read = async ({ id }: { id: string }) =>
  execution.parse(await readExecution(storeReader(stage.client.instance), id)).nodes;

async function outline(task: { id: string }): Promise<string[]> {
  const depths = new Map<string | undefined, number>([[undefined, -1]]);
  return (await read(task)).map(({ id, parent, kind, name, state, attempts, error, cost }) => {
    const depth = depths.set(id, depths.get(parent)! + 1).get(id)!;
    const facts = [kind, name, state, attempts && `${attempts} attempts`, error?.origin && error.message, cost?.usd];
    return '  '.repeat(depth) + facts.filter(Boolean).join(', ');
  });
}

it('gives each node one row, with its runs, cost, tasks and subgraph', async () => {
  const graph = new StateGraph(State)
    .addNode('think', async ({ log }, runtime) => {
      await contextOf(runtime)!.spend({ usd: 1 });
      return { log: [`round ${log.length}`] };
    })
    .addNode('inner', parallel({ look: (_, runtime) => ask(stage.client, 'find', null, runtime).then(() => ({})) }))
    .addNode('confirm', () => ({ log: [String(interrupt('Publish?'))] }))
    .addEdge(START, 'think')
    .addConditionalEdges('think', ({ log }) => (log.length < 3 ? 'think' : 'inner'))
    .addEdge('inner', 'confirm')
    .addEdge('confirm', END)
    .compile();
  await stage.start(
    graphCapability('write', graph),
    capability('find').handle(() => 1),
  );
  const task = await stage.client.submit('write', { log: [] });
  await stage.asked(task, 'Publish?');
  expect((await outline(task)).slice(1)).toEqual([
    '  node, think, completed, 3',
    '  node, inner, completed',
    '    node, look, completed',
    '      task, look, completed',
    '  node, confirm, suspended',
    '  approval, question, suspended',
  ]);
  await stage.client.approve(task);
  await stage.client.result(task);
  const nodes = await read(task);
  const named = (name: string) => nodes.find((node) => node.name === name)!;
  expect(named('think').segments).toHaveLength(3);
  const [asked, answered] = named('confirm').segments;
  const [wait] = named('question').segments;
  expect(named('confirm').state).toBe('completed');
  expect([asked!.to <= wait!.to, answered!.from >= wait!.to]).toEqual([true, true]);
});

it('shows the node at which a failure began, and its attempts', async () => {
  const graph = parallel({
    broken: () => {
      throw new Error('no route');
    },
  });
  await stage.start(graphCapability('write', graph, { retry: { ...FAST_RETRY.retry, max_attempts: 2 } }));
  const task = await stage.client.submit('write', { log: [] });
  await stage.client.outcome(task);
  expect(await outline(task)).toEqual(['task, write, dead, 2 attempts', '  node, broken, dead, 2 attempts, no route']);
});

it('stores each log line with its node, even if an earlier attempt has logged the same', async () => {
  const logs = (_: unknown, runtime: NodeRuntime) => {
    contextOf(runtime)!.log.info('thinking');
    return {};
  };
  const graph = new StateGraph(State)
    .addSequence({ draft: logs, confirm: () => ({ log: [String(interrupt('Publish?'))] }), publish: logs })
    .addEdge(START, 'draft')
    .compile();
  await stage.start(graphCapability('write', graph));
  const task = await stage.client.submit('write', { log: [] });
  await stage.untilSuspended(task);
  await stage.client.approve(task);
  await stage.client.result(task);
  const lines: string[] = [];
  for await (const { step, message } of readLogs(stage.client.instance, task.id, {})) lines.push(`${step}: ${message}`);
  expect(lines).toEqual(['draft: thinking', 'publish: thinking']);
});
