// After a deployment, a decision applies only to the question that the person saw.
import { randomUUID } from 'node:crypto';
import { entrypoint, interrupt, task } from '@langchain/langgraph';
import type { RunningAgent } from '../../src/agent/agent.js';
import { graphCapability } from '../../src/langgraph/index.js';
import { parallel, Stage } from './stage.js';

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

  let runs = 0;
  it('tolerates a time and values that differ in each run, but no other change', async () => {
    const version = (time: string, amount: number) => () =>
      ['Refund 5', `Close ${amount}`].map(
        (what) => `${what} at ${time} (${randomUUID()}, ${Math.random()}, ${++runs})?`,
      );
    await deploy(version('12/31/2026, 11:59:58 PM', 5));
    const task = await stage.client.submit('desk', {});
    await stage.untilSuspended(task);
    await deploy(version('1/1/2027, 9:00:00 AM', 5));
    expect(await answerOpen(task, 'first')).toMatch(/^Refund 5 /);
    await stage.untilSuspended(task);
    await deploy(version('1/2/2027, 9:00:01 AM', 500));
    expect(await answerOpen(task, 'second')).toMatch(/^Close 5 /);
    expect(await answerOpen(task, 'third')).toMatch(/^Close 500 /);
    expect(await stage.client.result(task)).toEqual({
      log: [expect.stringMatching(/^Refund 5 .* first$/), expect.stringMatching(/^Close 500 .* third$/)],
    });
  });
});
