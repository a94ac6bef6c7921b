// After a deployment, a decision applies only to the question that the person saw.
import { AsyncResource } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import { entrypoint, interrupt, Send, START, StateGraph, task } from '@langchain/langgraph';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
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
});

describe('without a deployment', () => {
  const cases = [false, true].flatMap((suspends) => [1, 3].map((changes) => ({ suspends, changes })));
  it.each(cases)('a changed question is asked again, at most three times: %j', async ({ suspends, changes }) => {
    await stage.close();
    stage = await Stage.open();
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
    stage = await Stage.open();
    let usd = 0;
    const { tasks } = stage.client.instance.ports;
    const observe = tasks.observe.bind(tasks);
    // The person is outside the handler's asynchronous context, in which a decision is refused.
    const answer = AsyncResource.bind((id: string) => stage.client.approve(id, { note: 'for 0' }));
    // The person answers before the agent has the store's reply to the call that opens the approval.
    jest.spyOn(tasks, 'observe').mockImplementation(async (observation) => {
      const observed = await observe(observation);
      if (usd > 0 || !observation.approvals?.length) return observed;
      usd = 1;
      expect(await answer(observation.id)).toBe(true);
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

describe('a question with a part that varies', () => {
  let runs: number;
  let paid: number[];
  beforeEach(async () => {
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

  it.each((Object.keys(PARTS) as Part[]).flatMap((part) => [false, true].map((restarts) => [part, restarts] as const)))(
    'unchanged code whose question varies in %s, with a restart: %s',
    async (part, restarts) => {
      await deploy(2000000001, part);
      const task = await stage.client.submit('desk', {});
      await stage.untilSuspended(task);
      if (restarts) await deploy(2000000001, part);
      let answers = 0;
      for (; answers < 5; answers++) {
        const question = await openQuestion(task);
        if (question === undefined) break;
        await stage.client.approve(task.id, { key: await stage.asked(task, question) });
      }
      const { error } = await stage.client.outcome(task.id);
      if (part === 'nothing') expect([paid, answers, runs]).toEqual([[2000000001], 1, 3]);
      else expect([paid, answers, error?.code]).toEqual([[], 3, 'GRAPH_CHANGED']);
    },
  );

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
