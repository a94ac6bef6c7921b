// A process is killed while each of its graphs is at another point. Only the work in flight is repeated.
import { eventually } from '../../support/eventually.js';
import type { ModelCall } from '../../support/model-server.js';
import { Stage } from './stage.js';

const TOOL_CALLS = 3;
const STEPS = Array.from({ length: TOOL_CALLS + 1 }, (_, n) => [`model ${n}`, `lookup ${n}`]).flat();
/** The calls of an agent, in order. It ends with an answer of the model. */
const CALLS = STEPS.slice(0, -1);
const USAGE = { input: 1000, output: 100 };

let stage: Stage;
const tasks: Record<string, { id: string }> = {};
const pointOf = ({ body }: ModelCall): string => body.messages[0].content;
const modelCalls = (point: string): string[] =>
  stage.model.calls.filter((call) => pointOf(call) === point).map(({ toolResults }) => `model ${toolResults.length}`);
const hasStreamed = (name: string, text: string) =>
  eventually(
    async () => (await stage.http.ask(`GET /api/v1/tasks/${tasks[name]!.id}/chunks`)).text,
    (chunks) => chunks.includes(text),
  );
const storedWrites = async (name: string) =>
  (await stage.client.instance.ports.graphs.find(tasks[name]!.id, ''))?.writes ?? [];

beforeAll(async () => {
  stage = await Stage.open();
  let isDoomed = true;
  stage.model.reset((call) => {
    const number = call.toolResults.length;
    const input = { number, hangs: pointOf(call) === `lookup ${number}` };
    const hangs = isDoomed && pointOf(call) === `model ${number}`;
    return {
      text: [`begin${number} `, `end${number} `],
      toolCalls: number < TOOL_CALLS ? [{ name: 'lookup', input }] : [],
      usage: USAGE,
      beforePiece: (index) => hangs && index === 1 && new Promise(() => undefined),
    };
  });
  const doomed = await stage.start({ DOOMED: '1' });
  for (const point of CALLS)
    tasks[point] = await stage.client.submit('agent', { messages: [['user', point]] }, { budget: { usd: 5 } });
  for (const name of ['siblings', 'fan', 'functional', 'versioned'])
    tasks[name] = await stage.client.submit(name, { log: [] });
  for (const point of CALLS)
    await (point.startsWith('model')
      ? hasStreamed(point, `begin${point.at(-1)}`)
      : stage.hasDone(tasks[point]!, point));
  await Promise.all([hasStreamed('siblings', 'slow'), hasStreamed('functional', '"2 "')]);
  await stage.hasDone(tasks.fan!, 'item 2');
  for (const [name, count] of [
    ['siblings', 1],
    ['fan', 3],
  ] as const)
    await eventually(
      () => storedWrites(name),
      ({ length }) => length === count,
    );
  await stage.reaches(tasks.versioned!, 'suspended');
  await doomed.kill();
  isDoomed = false;
});
// A separate hook with its own timeout, because each start of Python takes half a minute on a busy machine.
beforeAll(() => stage.start());
afterAll(() => stage.close());

it.each(CALLS)('an agent that is killed during %s repeats only that call', async (point) => {
  const task = tasks[point]!;
  const { messages } = (await stage.client.result(task.id)) as { messages: { type: string }[] };
  expect(messages.map(({ type }) => type).join()).toBe('human,ai,tool,ai,tool,ai,tool,ai');
  expect([...modelCalls(point), ...stage.did(task)].sort()).toEqual([...CALLS, point].sort());
  expect(await stage.text(task)).toBe('begin0 end0 begin1 end1 begin2 end2 begin3 end3 ');
  // Each answer costs $0.0025 for its input and $0.001 for its output.
  const { body } = await stage.http.ask(`GET /api/v1/budgets/${task.id}`);
  const { estimated } = await stage.client.costs({ root: task.id });
  expect((estimated?.tokens ?? 0) > 0).toBe(point.startsWith('model'));
  expect(body.spent.tokens - (estimated?.tokens ?? 0)).toBe(4400);
  expect(body.spent.usd - (estimated?.usd ?? 0)).toBeCloseTo(0.014, 8);
});

it.each([
  ['siblings', { log: ['first', 'slow', 'quick'] }, ['first', 'quick', 'slow', 'slow'], 'quick slow '],
  ['fan', { log: [0, 1, 2, 3] }, ['item 0', 'item 1', 'item 2', 'item 2', 'item 3'], ''],
  ['functional', 12, ['double 0', 'double 1', 'double 2', 'double 2', 'double 3'], '0 1 2 3 '],
])('the graph %s keeps what has finished', async (name, result, done, text) => {
  expect(await stage.client.result(tasks[name]!.id)).toEqual(result);
  expect([stage.did(tasks[name]!).sort(), await stage.text(tasks[name]!)]).toEqual([done, text]);
});

it('another version of a graph does not resume its state', async () => {
  await stage.approve(tasks.versioned!, 'Go?');
  expect((await stage.reaches(tasks.versioned!, 'dead')).error).toMatchObject({ code: 'GRAPH_CHANGED' });
});

it('an attempt that has ended can neither write nor read its thread', async () => {
  const { id } = tasks.fan!;
  const { token } = (await stage.client.instance.ports.tasks.find(id)) as { token?: number };
  for (const [verb, body] of Object.entries({ save: { namespace: '', id: 'z' }, find: {} })) {
    const path = `POST /agents/grapher/tasks/${id}/graph/${verb}`;
    expect((await stage.http.ask(path, { body: { ...body, token: token ?? 1 } })).body.code).toBe('LEASE_LOST');
  }
});

it('a stopping agent finishes the running node, and hands the task back without a failed attempt', async () => {
  const task = await stage.client.submit('draining', { log: [] }, { retry: { max_attempts: 1 } });
  await stage.hasDone(task, 'waits');
  expect([await stage.agents.at(-1)!.stop(), stage.did(task)]).toEqual([0, ['waits']]);
  expect(await stage.client.task(task)).toMatchObject({ status: expect.stringMatching(/^(ready|dispatched)$/) });
  expect((await stage.client.instance.ports.graphs.find(task.id, ''))!.text).toContain('waits');
});
