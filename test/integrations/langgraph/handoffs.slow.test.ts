// Graphs that hand their task off to each other.
import { END, interrupt, START, StateGraph } from '@langchain/langgraph';
import { contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { Handoffs } from '../../../src/modules/collaboration/handoffs/client.js';
import { eventually } from '../../support/eventually.js';
import { parallel, Stage, State } from './stage.js';

let stage: Stage;
let ran: string[];
beforeEach(async () => {
  stage = await Stage.open();
  ran = [];
});
afterEach(() => stage.close());

const noted = (name: string) => () => ({ log: [ran[ran.push(name) - 1]!] });

const triage = new StateGraph(State)
  .addNode('first', noted('triage'))
  .addNode('route', async (_, runtime) => {
    const context = contextOf(runtime)!;
    const [, back] = await context.handoffs();
    if (back === undefined) await context.handOff('expert', { reason: 'difficult' });
    return { log: [back!.reason] };
  })
  .addEdge(START, 'first')
  .addEdge('first', 'route')
  .compile();

const expert = new StateGraph(State)
  .addNode('first', noted('expert'))
  .addNode('inner', parallel({ look: noted('look'), confirm: () => ({ log: [String(interrupt('Verdict?'))] }) }))
  .addNode(
    'route',
    ({ log }, runtime) => contextOf(runtime)!.handOff('triage', { reason: log.toSorted().join() }) as never,
  )
  .addEdge(START, 'first')
  .addEdge('first', 'inner')
  .addEdge('inner', 'route')
  .compile();

it('gives each graph its own state, from which it resumes', async () => {
  await stage.start(graphCapability('triage', triage), graphCapability('expert', expert));
  const task = await stage.client.submit('triage', { log: ['input'] });
  await stage.asked(task, 'Verdict?');
  await stage.untilSuspended(task);
  await stage.answer(task, 'Verdict?', 'safe');
  expect(await stage.client.result(task)).toEqual({ log: ['input', 'triage', 'expert,input,look,safe'] });
  expect(ran).toEqual(['triage', 'expert', 'look']);
});

it('rejects another version of the graph that has received the task', async () => {
  const old = await stage.start(graphCapability('triage', triage), graphCapability('expert', expert));
  const task = await stage.client.submit('triage', { log: [] });
  await stage.asked(task, 'Verdict?');
  await old.stop();
  await stage.start(graphCapability('expert', expert, { version: '2' }));
  await stage.answer(task, 'Verdict?', 'safe');
  expect((await stage.client.outcome(task)).error).toMatchObject({
    code: 'GRAPH_CHANGED',
    message: expect.stringContaining('started by graph expert, version 1'),
  });
});

it('gives each run of a node the response to its own request', async () => {
  const asking = new StateGraph(State)
    .addNode('offer', async ({ log }, runtime) => {
      const { reason } = await contextOf(runtime)!.handOff('expert', { reason: `offer ${log.length}`, ask: true });
      interrupt('Continue?');
      interrupt('Really?');
      return { log: [`${log.length}: ${reason}`] };
    })
    .addEdge(START, 'offer')
    .addConditionalEdges('offer', ({ log }) => (log.length < 2 ? 'offer' : END))
    .compile();
  await stage.start(graphCapability('asking', asking), graphCapability('expert', expert));
  const task = await stage.client.submit('asking', { log: [] });
  const handoffs = new Handoffs(stage.client.instance, 'worker-0');
  for (const round of [0, 1]) {
    const open = async () => (await handoffs.list(task.id)).find(({ status }) => status === 'requested');
    const { id, reason } = (await eventually(open, (found) => found !== undefined))!;
    expect(reason).toBe(`offer ${round}`);
    await stage.untilSuspended(task);
    await handoffs.decline(id, `no to ${reason}`);
    await stage.answer(task, 'Continue?', 'yes');
    await stage.answer(task, 'Really?', 'yes');
  }
  expect(await stage.client.result(task)).toEqual({ log: ['0: no to offer 0', '1: no to offer 1'] });
});
