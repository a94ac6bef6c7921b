// PostgreSQL loses the latest checkpoints of a graph. No node runs again before an operator has decided.
// As an administrator: the tests roll back tables.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { copyHistories } from '../../modules/storage/recovery/snapshots.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';

const TABLES = ['graph_threads', 'graph_checkpoints', 'graph_values', 'graph_writes'];
const State = Annotation.Root({ last: Annotation<string> });

describeWithPostgres('a graph after a failover to a lagging PostgreSQL', () => {
  let w: World;
  let runs: string[];
  let during: Record<string, () => Promise<unknown>>;
  let failOver: () => Promise<void>;
  const replicate = async () => {
    failOver = await copyHistories(w, TABLES);
  };
  const node = (name: string) => async () => {
    if (!runs.includes(name)) await during[name]?.();
    runs.push(name);
    return { last: name };
  };
  const graph = () =>
    new StateGraph(State)
      .addSequence({ book: node('book'), charge: node('charge'), ship: node('ship'), mail: node('mail') })
      .addEdge(START, 'book')
      .compile();

  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await w.manager();
    await w.join('ann', [graphCapability('order', graph()), graphCapability('turn', graph(), { thread: () => 'ann' })]);
  });
  beforeEach(() => {
    runs = [];
    during = {};
  });
  afterAll(() => w.close());

  async function expectHeld(id: string): Promise<void> {
    expect(await w.client.outcome(id)).toMatchObject({ status: 'dead', error: { code: 'COMMITS_LOST' } });
    await w.until('task.dead', { task: id });
    await w.client.deadLetters.replay({ all: true });
    expect(await w.client.task(id)).toMatchObject({ status: 'dead' });
  }

  it('is held, and continues from the remaining checkpoint after a replay', async () => {
    during = { charge: replicate, ship: () => failOver() };
    const { id } = await w.client.submit('order', {});
    await expectHeld(id);
    expect(runs).toEqual(['book', 'charge', 'ship']);
    await w.client.deadLetters.replay({ task: id }, { force: 'checked' });
    expect(await w.client.result(id)).toEqual({ last: 'mail' });
    expect(runs.slice(3)).toEqual(['charge', 'ship', 'mail']);
  });

  it('is held if the previous turn of its thread is lost', async () => {
    await w.client.result(await w.client.submit('turn', {}));
    await replicate();
    await w.client.result(await w.client.submit('turn', {}));
    await failOver();
    runs = [];
    await expectHeld((await w.client.submit('turn', {})).id);
    expect(runs).toEqual([]);
  });
});
