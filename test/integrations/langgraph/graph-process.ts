// An agent with a graph in a separate process, for tests that kill it. It reports each node's activity to its parent,
// and exits with it.
import { once } from 'node:events';
import { Annotation, type LangGraphRunnableConfig, START, StateGraph } from '@langchain/langgraph';
import { agent } from '../../../src/app/agent/define.js';
import { connect } from '../../../src/app/client/connect.js';
import { ask, graphCapability } from '../../../src/integrations/langgraph/index.js';

export interface GraphProcess {
  readonly id: string;
  readonly settings: Record<string, string | number>;
  /** The node that blocks until the parent releases it. */
  readonly hangs?: string;
}

const { id, settings, hangs } = JSON.parse(process.argv[2]!) as GraphProcess;

async function main(): Promise<void> {
  const client = await connect({ name: id, settings });
  const node = (name: string, work?: (runtime: never) => Promise<unknown>) => async (_: unknown, runtime: unknown) => {
    process.send!({ node: name, does: 'begins' });
    (runtime as LangGraphRunnableConfig).writer!(`${id} ${name}`);
    const log = `${name}: ${(await work?.(runtime as never)) ?? 'done'}`;
    if (name === hangs) {
      process.send!({ node: name, does: 'waits' });
      await once(process, 'message');
    }
    process.send!({ node: name, does: 'ends' });
    return { log: [log] };
  };
  const State = Annotation.Root({
    log: Annotation<string[]>({ reducer: (before, more) => [...before, ...more], default: () => [] }),
  });
  const graph = new StateGraph(State)
    .addNode('plan', node('plan'))
    .addNode('quick', node('quick'))
    .addNode(
      'asks',
      node('asks', (runtime) => ask(client, 'count', {}, runtime)),
    )
    .addNode('last', node('last'))
    .addEdge(START, 'plan')
    .addEdge('plan', 'quick')
    .addEdge('plan', 'asks')
    .addEdge(['quick', 'asks'], 'last')
    .compile();
  await agent(id, graphCapability('investigate', graph, { stream: true })).start(client);
  process.on('disconnect', () => process.exit());
  process.send!('ready');
}

void main();
