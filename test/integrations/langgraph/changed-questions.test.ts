// After a deployment, a decision applies only to the question that the person saw.
import { createHash } from 'node:crypto';
import { entrypoint, interrupt, Send, START, StateGraph, task } from '@langchain/langgraph';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { withBaseLevel } from '../../support/level.js';
import { parallel, Stage, State } from './stage.js';

jest.setTimeout(60_000);

let stage: Stage;
let running: RunningAgent | undefined;
beforeEach(async () => {
  stage = await Stage.open();
  running = undefined;
});
afterEach(() => stage.close());

type Body = () => { log: string[] };
type Task = { readonly id: string };

/** Answers the open question with a note, and returns its text. */
async function answerOpen(task: Task, note: string): Promise<string> {
  await stage.untilSuspended(task);
  const { approvals, questions } = (await stage.client.approvals()).find((one) => one.task === task.id)!;
  expect(approvals).toHaveLength(1);
  await stage.client.approve(task.id, { note });
  return questions![approvals[0]!]!;
}

describe.each([
  ['a node', (body: Body) => parallel({ body })],
  ['a subgraph', (body: Body) => parallel({ inner: parallel({ body }) })],
  ['a task of an entrypoint', (body: Body) => entrypoint('main', () => task('body', body)())],
])('in %s', (_, graphOf) => {
  /** Replaces the agent by one whose node asks these questions, and logs each with its answer. */
  async function deploy(questions: () => string[]): Promise<void> {
    await running?.stop();
    const graph = graphOf(() => ({ log: questions().map((question) => `${question} ${interrupt(question)}`) }));
    running = await stage.start(graphCapability('desk', graph));
  }

  it.each([
    ['the open question', ['Refund 5?', 'Close 500?'], ['Close 500?'], ['Refund 5? old', 'Close 500? new']],
    ['an answered question', ['Refund 500?', 'Close 5?'], ['Refund 500?'], ['Refund 500? new', 'Close 5? old']],
    ['their order', ['Close 5?', 'Refund 5?'], ['Close 5?', 'Refund 5?'], ['Close 5? new', 'Refund 5? new']],
    ['nothing', ['Refund 5?', 'Close 5?'], [], ['Refund 5? old', 'Close 5? old']],
  ])('asks again only what differs if a deployment changes %s', async (_, questions, askedAgain, log) => {
    await deploy(() => ['Refund 5?', 'Close 5?']);
    const task = await stage.client.submit('desk', {});
    await stage.answer(task, 'Refund 5?', 'old');
    await stage.asked(task, 'Close 5?');
    await stage.untilSuspended(task);
    await deploy(() => questions);
    await stage.answer(task, 'Close 5?', 'old');
    const result = stage.client.result(task);
    for (const question of askedAgain) await Promise.race([result, stage.answer(task, question, 'new')]);
    expect(await result).toEqual({ log });
  });

  withBaseLevel(() => {
    it('tolerates the present time, but no number that resembles a time', async () => {
      const version = (account: number) => () =>
        ['Refund 5', `Close ${account}`].map((what) => `${what} at ${new Date().toISOString()}?`);
      await deploy(version(2000000001));
      const task = await stage.client.submit('desk', {});
      await stage.untilSuspended(task);
      await deploy(version(2000000001));
      expect(await answerOpen(task, 'first')).toMatch(/^Refund 5 /);
      await stage.untilSuspended(task);
      await deploy(version(1900000002));
      expect(await answerOpen(task, 'second')).toMatch(/^Close 2000000001 /);
      expect(await answerOpen(task, 'third')).toMatch(/^Close 1900000002 /);
      expect(await stage.client.result(task)).toEqual({
        log: [expect.stringMatching(/^Refund 5 .* first$/), expect.stringMatching(/^Close 1900000002 .* third$/)],
      });
    });
  });
});

describe('without a deployment, with defaults 0.3', () => {
  const cases = [false, true].flatMap((suspends) => [1, 3].map((changes) => ({ suspends, changes })));
  it.each(cases)('a changed question is asked again, at most three times: %j', async ({ suspends, changes }) => {
    await stage.close();
    stage = await Stage.open({ MUSTER_DEFAULTS: '0.3' });
    let usd = 0;
    await stage.start(
      graphCapability('desk', parallel({ pay: () => ({ log: [`${usd} ${interrupt(`Pay ${usd}?`)}`] }) })),
    );
    const task = await stage.client.submit('desk', {});
    for (let shown = 0; shown < Math.min(changes + 1, 3); shown++) {
      await stage.asked(task, `Pay ${shown}?`);
      if (suspends) await stage.untilSuspended(task);
      usd = Math.min(shown + 1, changes);
      await stage.answer(task, `Pay ${shown}?`, `for ${shown}`);
    }
    expect(await stage.client.outcome(task.id)).toMatchObject(
      changes < 3 ? { output: { log: [`${usd} for ${usd}`] } } : { error: { code: 'GRAPH_CHANGED' } },
    );
  });

  it('a changed question is asked again if its answer arrives while it is being stored', async () => {
    await stage.close();
    stage = await Stage.open({ MUSTER_DEFAULTS: '0.3' });
    let usd = 0;
    const { tasks } = stage.client.instance.ports;
    const observe = tasks.observe.bind(tasks);
    // The person answers before the agent has the store's reply to the call that opens the approval.
    jest.spyOn(tasks, 'observe').mockImplementation(async (observation) => {
      const observed = await observe(observation);
      if (usd > 0 || observation.token === undefined || (await stage.client.approvals()).length === 0) return observed;
      usd = 1;
      await stage.client.approve(observation.id, { note: 'for 0' });
      return observe(observation);
    });
    await stage.start(
      graphCapability('desk', parallel({ pay: () => ({ log: [`${usd} ${interrupt(`Pay ${usd}?`)}`] }) })),
    );
    const task = await stage.client.submit('desk', {});
    await stage.answer(task, 'Pay 1?', 'for 1');
    expect(await stage.client.result(task)).toEqual({ log: ['1 for 1'] });
  });
});

describe.each(['0.2', '0.3'])('with defaults %s', (defaults) => {
  let runs: number;
  let paid: number[];
  beforeEach(async () => {
    await stage.close();
    stage = await Stage.open({ MUSTER_DEFAULTS: defaults });
    runs = 0;
    paid = [];
  });

  const id = () => createHash('sha256').update(`${runs}`).digest('hex');
  const time = () => new Date(Date.now() + runs).toISOString();
  const PARTS = {
    nothing: () => 'now',
    time,
    id,
    'time and id': () => `${time()} ${id()}`,
    draft: () => 'word '.repeat(runs),
  };
  type Part = keyof typeof PARTS;

  async function deploy(account: number, part: Part): Promise<void> {
    await running?.stop();
    const pay = () => {
      runs += 1;
      interrupt(`Pay ${account} (${PARTS[part]()})?`);
      paid.push(account);
      return {};
    };
    running = await stage.start(graphCapability('desk', parallel({ pay })));
  }

  /** The question that the task waits for, or undefined when it has ended. */
  async function openQuestion(task: Task): Promise<string | undefined> {
    const read = async () => {
      const { status } = (await stage.client.task(task.id))!;
      const [waiting] = await stage.client.approvals();
      return { status, question: waiting?.questions?.[waiting.approvals[0]!] };
    };
    const { question } = await eventually(read, ({ status, question }) =>
      question === undefined ? status === 'completed' || status === 'dead' : status === 'suspended',
    );
    return question;
  }

  // The numbers of answers and of node runs are those of release 0.2.0.
  it.each<[part: Part, restarts: boolean, answers: number, runs: number]>([
    ['nothing', false, 1, 2],
    ['time', false, 1, 2],
    ['id', false, 1, 2],
    ['draft', false, 1, 2],
    ['nothing', true, 1, 3],
    ['time', true, 1, 3],
    ['id', true, 1, 4],
    ['time and id', true, 1, 4],
    ['draft', true, 2, 4],
  ])('unchanged code whose question varies in %s, with a restart: %s', async (part, restarts, ...released) => {
    await deploy(2000000001, part);
    const task = await stage.client.submit('desk', {});
    await stage.untilSuspended(task);
    if (restarts) await deploy(2000000001, part);
    let answers = 0;
    for (; answers < 5 && (await openQuestion(task)) !== undefined; answers++) await stage.client.approve(task.id);
    const { error } = await stage.client.outcome(task.id);
    if (defaults === '0.2') expect([paid, answers, runs]).toEqual([[2000000001], ...released]);
    else if (part === 'nothing') expect([paid, answers, runs]).toEqual([[2000000001], 1, 3]);
    else expect([paid, answers, error?.code]).toEqual([[], 3, 'GRAPH_CHANGED']);
  });

  it.each(Object.keys(PARTS) as Part[])('an approval pays no other account, beside %s', async (part) => {
    await deploy(2000000001, part);
    const task = await stage.client.submit('desk', {});
    await stage.untilSuspended(task);
    await deploy(1900000002, part);
    await stage.client.approve(task.id);
    expect(await openQuestion(task)).toMatch(/^Pay 1900000002 /);
    expect(paid).toEqual([]);
  });
});

withBaseLevel(() => {
  it('finishes in one process although each question states the time', async () => {
    const body = () => ({ log: ['A', 'B'].map((what) => interrupt(`${what} at ${new Date().toISOString()}?`)) });
    await stage.start(graphCapability('desk', parallel({ body })));
    const task = await stage.client.submit('desk', {});
    expect([await answerOpen(task, 'a'), await answerOpen(task, 'b')].map((text) => text[0])).toEqual(['A', 'B']);
    expect(await stage.client.result(task)).toEqual({ log: ['a', 'b'] });
  });
});

const asks = () => ({ log: [interrupt('Pay?')] });
it.each([
  ['a node', (name: string) => parallel({ [name]: asks })],
  ['a node of a subgraph', (name: string) => parallel({ inner: parallel({ [name]: asks }) })],
  [
    'the target of a Send',
    (name: string) =>
      new StateGraph(State)
        .addNode(name, asks)
        .addConditionalEdges(START, () => [new Send(name, {})])
        .compile(),
  ],
])('fails if a deployment renames %s that waits, and continues after a rollback', async (_, graphOf) => {
  const deploy = async (name: string) => {
    await running?.stop();
    running = await stage.start(graphCapability('desk', graphOf(name)));
  };
  await deploy('review');
  const task = await stage.client.submit('desk', {});
  await stage.asked(task, 'Pay?');
  await deploy('approve');
  await stage.answer(task, 'Pay?', 'yes');
  expect(await stage.client.outcome(task.id)).toMatchObject({ error: { code: 'GRAPH_CHANGED' } });
  await deploy('review');
  await stage.replay(task);
  expect(await stage.client.result(task)).toEqual({ log: ['yes'] });
});
