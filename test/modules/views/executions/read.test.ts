// The execution of real workflows, handlers and runs, on an in-memory fleet.
import { agent, type Client, capability, connect, patterns, type RunningAgent, workflow } from 'muster';
import { type Execution, execution } from '../../../../src/modules/views/executions/contract.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';

const ONCE = { retry: { max_attempts: 1 }, breaker: false } as const;

const charge = capability('charge', { retry: { max_attempts: 2, base_ms: 5 }, breaker: false }).handle(
  async (input, context) => {
    await context.spend({ usd: 0.25 });
    if (input === 'bad') throw new Error('cannot charge', { cause: new Error('refused: password=hunter2\nmore') });
  },
);
const pay = capability('pay', ONCE).handle(async (_, context) => {
  await context.sleep('cool off', 5);
  await context.subtask('card', 'charge', 'bad');
});
const order = workflow(capability('order', ONCE), async (_, flow) => {
  let tries = 0;
  const book = async (): Promise<void> => {
    await flow.context.spend({ usd: 1 });
    if (++tries === 1) throw new Error('busy');
  };
  await flow.step('book', book, { retry: { base_ms: 5 }, undo: () => undefined });
  await flow.all('fee', [
    ['charge', 1],
    ['charge', 2],
  ]);
  await flow.task('payment', 'pay', null);
});
let finishCode = (): void => undefined;
const release = workflow('release', async (_, flow) => {
  await flow.step('build', () => new Promise<void>((resolve) => (finishCode = resolve)));
  await flow.approval('ship');
});

let client: Client;
let worker: RunningAgent;
let http: Caller;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  worker = await agent('worker', [charge, pay, order, release, patterns()], { concurrency: 8 }).start(client);
  http = await serving(client);
});
afterAll(async () => {
  await http.stop();
  await worker.stop();
  await client.close();
});

const read = async (id: string): Promise<Execution> =>
  execution.parse((await http.ask(`GET /api/v1/tasks/${id}/execution`)).body);
const ended = (id: string) =>
  eventually(
    () => read(id),
    ({ live }) => !live,
  );
const named = ({ nodes }: Execution, name: string) => nodes.find((node) => node.name === name);

function outline({ nodes }: Execution): string[] {
  const depths = new Map<string | undefined, number>([[undefined, -1]]);
  return nodes.map(({ id, parent, kind, name, state, error, cost }) => {
    const depth = depths.set(id, depths.get(parent)! + 1).get(id)!;
    const failure = error && (error.origin ? 'origin' : 'passed on');
    return '  '.repeat(depth) + [kind, name, state, failure, cost?.usd].filter(Boolean).join(', ');
  });
}

it('shows steps and tasks as one tree, with the origin of a failure and the cost of each step', async () => {
  const { id } = await client.submit('order', null, { labels: { team: 'a' } });
  const found = await ended(id);
  expect(outline(found)).toEqual([
    'workflow, order, dead, passed on',
    '  code, book, completed, 2',
    '  task, fee 1, completed, 0.25',
    '  task, fee 2, completed, 0.25',
    '  task, payment, dead, passed on',
    '    sleep, cool off, completed',
    '    task, card, dead, origin, 0.5',
    '  undo, undo, completed',
  ]);
  expect(found).toMatchObject({ name: 'order', state: 'failed', labels: { team: 'a' } });
  expect(found.total).toMatchObject({ tasks: 6, states: { completed: 3, dead: 3 }, cost: { usd: 3 } });
  expect(named(found, 'order')!.error!.message).toMatch(/^refused: password=\[\w+\]$/);
  const attemptsOf = (name: string) =>
    named(found, name)!.segments.flatMap(({ attempt, failed = false }) => (attempt ? [[attempt, failed]] : []));
  expect(attemptsOf('book')).toEqual([
    [1, true],
    [2, false],
  ]);
  expect(attemptsOf('card')).toEqual([
    [1, true],
    [2, true],
  ]);
  expect(named(found, 'book')!.undone).toBe(true);
  expect(named(found, 'payment')!.segments).toContainEqual(expect.objectContaining({ reason: 'sleep' }));
  expect(await read(named(found, 'card')!.id)).toEqual(found);

  const bySteps = [
    ['book', 2],
    ['card', 0.5],
    ['fee', 0.5],
  ].map(([key, usd]) => ({ key, cost: { usd } }));
  expect((await client.costs({ root: id, by: 'step' })).items).toEqual(bySteps);
  expect((await client.costs({ label: { team: 'a' }, by: 'step' })).items).toEqual(bySteps);
});

it('follows a workflow while it runs, and keeps the ids of its nodes', async () => {
  const { id } = await client.submit('release', null);
  const until = (name: string, state: string) =>
    eventually(
      () => read(id),
      (found) => named(found, name)?.state === state,
    );
  const building = await until('build', 'running');
  expect(building).toMatchObject({ state: 'running', live: true });
  finishCode();
  await until('ship', 'suspended');
  await eventually(
    () => read(id),
    (found) => named(found, 'release')!.segments.at(-1)!.reason === 'approval',
  );
  await client.cancel(id);
  const found = await ended(id);
  expect(found.state).toBe('cancelled');
  expect(named(found, 'build')).toMatchObject({ id: named(building, 'build')!.id, state: 'completed' });
  expect(named(found, 'ship')).toMatchObject({ kind: 'approval', state: 'cancelled' });
});

it('shows the dependencies of a run, and does not blame the tasks that could not start', async () => {
  const { id } = await client.run({
    tasks: [
      { key: 'first', capability: 'charge', parameters: 'bad' },
      { key: 'second', capability: 'charge', after: ['first'] },
    ],
  });
  const found = await ended(id);
  expect(outline(found)).toEqual(['task, first, dead, origin, 0.5', 'task, second, dead, passed on']);
  expect(named(found, 'second')).toMatchObject({ after: [`${id}.first`], segments: [{ reason: 'dependencies' }] });
  for (const unknown of ['none', `${id}.none`])
    expect((await http.ask(`GET /api/v1/tasks/${unknown}/execution`)).body.code).toBe('TASK_NOT_FOUND');
});

it('gives the steps of a pattern the dependencies that it declares', async () => {
  const steps = {
    quote: { task: 'charge' },
    items: { task: 'charge', each: '${input.items}', after: [] },
    total: { value: 1, after: ['quote', 'items'] },
    retry: { repeat: { most: 2, until: '${steps.ask}', steps: { ask: { task: 'charge' } } } },
    done: { task: 'charge' },
  };
  const { id } = await client.submit('run-pattern', {
    pattern: { pattern: 'billing', input: { items: 'list' }, steps },
    input: { items: [1, 2] },
  });
  const found = await ended(id);
  expect(found.nodes[0]!.error).toBeUndefined();
  expect(found.name).toBe('billing');
  const nameOf = (id: string) => found.nodes.find((node) => node.id === id)!.name;
  expect(
    Object.fromEntries(found.nodes.flatMap(({ name, after }) => (after ? [[name, after.map(nameOf).sort()]] : []))),
  ).toEqual({
    'retry 1 ask': ['items 1', 'items 2', 'quote'],
    'retry 2 ask': ['retry 1 ask'],
    done: ['retry 2 ask'],
  });
});
