// The state store is unavailable while a graph runs: the graph waits for it, and no node's work is lost.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { describeWithPostgres, startPostgres } from '../../support/postgres.js';
import { world } from '../../support/world.js';

describeWithPostgres('PostgreSQL is killed while a graph runs', () => {
  it('stores the state when PostgreSQL returns, and the task completes on its first attempt', async () => {
    const server = await startPostgres();
    const w = await world({ settings: { MUSTER_POSTGRES_URL: server.url } });
    try {
      await w.manager();
      const runs: string[] = [];
      const State = Annotation.Root({ last: Annotation<string> });
      const node = (name: string, work?: () => Promise<void>) => async () => {
        runs.push(name);
        await work?.();
        return { last: name };
      };
      const graph = new StateGraph(State)
        .addNode('one', node('one', server.kill))
        .addNode('two', node('two'))
        .addEdge(START, 'one')
        .addEdge('one', 'two')
        .compile();
      await w.join('worker', graphCapability('steps', graph));
      const task = await w.client.submit('steps', {});
      const failed = await w.until('loop.failed', { loop: 'store the state of a graph' });
      expect(failed.error).toContain('at 127.0.0.1');
      await server.restart();
      expect(await w.client.result(task)).toEqual({ last: 'two' });
      expect(runs).toEqual(['one', 'two']);
      expect(await w.client.task(task.id)).toMatchObject({ attempt: 1 });
    } finally {
      await w.close();
      await server.stop();
    }
  }, 120_000);
});
