// A graph that a node invokes ends with the attempt, even if it lacks the node's config or catches errors.
import { entrypoint, getConfig, START, StateGraph } from '@langchain/langgraph';
import { contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { parallel, Stage, State } from './stage.js';

type Log = { log: string[] };
type Work = () => Promise<Log>;

const CALLERS = {
  'a node': (work: Work) => parallel({ work }),
  'an entrypoint': (work: Work) => entrypoint('main', work),
  'a nested node that catches errors': (work: Work) =>
    entrypoint('main', () => parallel({ work: () => work().catch(() => ({ log: ['caught outside'] })) }).invoke({})),
};

let stage: Stage;
afterEach(() => stage.close());

describe.each(Object.entries(CALLERS))('a graph that is invoked by %s', (_, around) => {
  async function submit(first: Work) {
    const seen = { payments: 0, ends: 0 };
    const pay = () => ({ log: [`payment ${++seen.payments}`] });
    const inner = new StateGraph(State).addSequence({ first, pay }).addEdge(START, 'first').compile();
    const graph = around(() => inner.invoke({}).finally(() => ++seen.ends));
    stage = await Stage.open();
    await stage.start(graphCapability('desk', graph));
    return { seen, submitted: await stage.client.submit('desk', {}) };
  }

  it('does not continue with a suspension that it tries to catch', async () => {
    const { seen, submitted } = await submit(async () => {
      const [{ status }] = await Promise.allSettled([contextOf(getConfig())!.approval('pay')]);
      return { log: [status] };
    });
    await stage.untilSuspended(submitted);
    expect(seen.payments).toBe(0);
    await stage.client.approve(submitted);
    expect(await stage.client.result(submitted)).toEqual({ log: ['fulfilled', 'payment 1'] });
  });

  it('begins no node after a cancellation', async () => {
    const { seen } = await submit(async () => {
      const { id, signal } = contextOf(getConfig())!;
      const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
      await Promise.all([stage.client.cancel(id), aborted]);
      return { log: [] };
    });
    await eventually(
      () => seen.ends,
      (ends) => ends > 0,
    );
    expect(seen.payments).toBe(0);
  });
});
