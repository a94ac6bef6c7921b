// The workload of our simulations: client operations generated from the seed. To add a kind of operation, add an entry
// to `kinds`.
import type { Client } from '../../src/app/client/client.js';
import type { SubmitOptions } from '../../src/core/tasks/client.js';
import type { RunSpec } from '../../src/core/tasks/contract.js';
import type { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { Operation } from '../../src/interfaces/testing/simulation/simulate.js';
import { type Behaviour, CAPABILITIES, type Script } from './handlers.js';

/** Virtual time begins here. */
const START = Date.UTC(2026, 0, 1);

interface Drawing {
  readonly chance: Chance;
  /** The possible durations of attempts, in ms. */
  readonly workMs: readonly number[];
  readonly id: string;
  readonly at: number;
  /** Earlier operations, which later ones may refer to. */
  readonly earlier: readonly DrawnOperation[];
}
type Drawn = Pick<Operation, 'text' | 'perform'> & { readonly smaller?: (id: string) => Drawn[] };

/** The weight and the generator. */
const kinds: Readonly<Record<string, readonly [number, (drawing: Drawing) => Drawn]>> = {
  submit: [5, (drawing) => submit(drawSubmission(drawing))],
  /** Resubmits with the same key and body, which gives the same task whatever happened to the first response. */
  resubmit: [1, ({ chance, ...drawing }) => submit(drawSubmission({ ...drawing, chance }), `key-${chance.below(2)}`)],
  run: [4, ({ chance, at, workMs }) => run(drawRun(chance, at, workMs))],
  append: [1, ({ chance, earlier, workMs }) => append(chance, workMs, anyOf(chance, earlier))],
  cancel: [1, ({ chance, earlier }) => later('cancel', anyOf(chance, earlier), (client, id) => client.cancel(id))],
  cancel_run: [
    0.5,
    ({ chance, earlier }) =>
      later('cancel the run of', anyOf(chance, earlier), (client, id) => client.cancelRun(id.split('.')[0]!)),
  ],
  redrive: [1, () => redriveDead()],
  /** All tasks define the limit identically, so that it is never exceeded through a change. */
  limit: [2, () => limit()],
  /** Submitted together, or the limit would never be reached. */
  limited: [2, (drawing) => together(Array.from({ length: drawing.chance.from(2, 5) }, () => drawLimited(drawing)))],
  schedule: [1, ({ chance }) => schedule(chance)],
  /** Submitted together, or the breaker would see too few failures to open. */
  ask: [1.5, ({ chance }) => ask(chance.one(CAPABILITIES), chance.from(3, 6))],
  approve: [1, ({ chance, earlier }) => later('approve', anyOf(chance, earlier), (client, id) => client.approve(id))],
};

export const OPERATION_KINDS = Object.keys(kinds);
export interface DrawnOperation extends Operation {
  readonly kind: string;
}

const MAX_AT_ONCE = 2;

function limit(): Drawn {
  return {
    text: `limit gpu: ${MAX_AT_ONCE} at once`,
    async perform(client) {
      await client.limits.set('gpu', { concurrency: MAX_AT_ONCE });
      return [];
    },
  };
}

function drawLimited(drawing: Drawing): Drawn {
  const { options, ...rest } = drawSubmission(drawing);
  return submit({ ...rest, options: { ...options, limits: ['gpu'], tenant: drawing.chance.one(['acme', 'bits']) } });
}

function together(drawn: readonly Drawn[]): Drawn {
  return {
    text: drawn.map(({ text }) => text).join('; '),
    async perform(client, tasksOf) {
      return (await Promise.all(drawn.map(({ perform }) => perform(client, tasksOf)))).flat();
    },
    smaller: () => (drawn.length <= 1 ? [] : drawn.map((_, i) => together(drawn.filter((_one, j) => j !== i)))),
  };
}

/** A task picked from an earlier operation is rarely dead by then. */
function redriveDead(): Drawn {
  return {
    text: 'redrive two of the dead',
    async perform(client) {
      const dead = await client.tasks({ states: ['dead'] });
      for (const { id } of dead.slice(0, 2)) await client.instance.taskCommands.redrive({ id });
      return [];
    },
  };
}

function schedule(chance: Chance): Drawn {
  const task = {
    capability: chance.one(CAPABILITIES),
    parameters: { does: ['return'], ms: chance.one([5, 300, 1500]) },
  };
  const spec = {
    name: `s-${chance.below(2)}`,
    every_ms: chance.one([1000, 1500]),
    task,
    overlap: chance.one(['skip', 'queue', 'allow', 'cancel_previous'] as const),
    catch_up: chance.one(['none', 'last', 'all'] as const),
  };
  return {
    text: `schedule ${spec.name} every ${spec.every_ms} ms, ${spec.overlap}, catch up ${spec.catch_up}`,
    async perform(client) {
      await client.schedules.add(spec, { replace: true });
      return [];
    },
  };
}

function ask(capability: string, count: number): Drawn {
  const retry = { max_attempts: 4, base_ms: 200, factor: 2, cap_ms: 3000 };
  return {
    text: `${count} of ${capability} ask the bank`,
    async perform(client) {
      const script = { does: ['ask'], ms: 0 };
      const tasks = await Promise.all(
        Array.from({ length: count }, () => client.submit(capability, script, { retry })),
      );
      return tasks.map(({ id }) => id);
    },
  };
}

export interface WorkloadChoice {
  readonly count: number;
  readonly untilMs: number;
  readonly clients: number;
  readonly workMs?: readonly number[];
  /** Kinds of operations. Default: all. */
  readonly only?: readonly string[];
}

export function drawOperations(chance: Chance, choice: WorkloadChoice): DrawnOperation[] {
  const { count, untilMs, clients, workMs = WORK_MS, only = OPERATION_KINDS } = choice;
  const drawn = only.map((kind) => [kind, ...kinds[kind]!] as const);
  const total = drawn.reduce((sum, [, weight]) => sum + weight, 0);
  const moments = Array.from({ length: count }, () => 300 + chance.below(untilMs)).sort((a, b) => a - b);
  const operations: DrawnOperation[] = [];
  for (const [i, at] of moments.entries()) {
    let left = chance.next() * total;
    const [kind, , draw] = drawn.find(([, weight]) => {
      left -= weight;
      return left < 0;
    })!;
    const id = `op-${i + 1}`;
    const what = draw({ chance, id, at, workMs, earlier: operations });
    operations.push({ kind, ...whole(what, { id, at, client: chance.from(1, clients) }) });
  }
  return operations;
}

function whole({ smaller, ...drawn }: Drawn, about: Pick<Operation, 'id' | 'at' | 'client'>): Operation {
  const operation = { ...drawn, ...about };
  if (smaller === undefined) return operation;
  return { ...operation, smaller: () => smaller(about.id).map((less) => whole(less, about)) };
}

const SUBMITTING = ['submit', 'resubmit', 'run', 'append', 'limited', 'ask'];

/** An operation that submits something, if there is one. */
function anyOf(chance: Chance, earlier: readonly DrawnOperation[]): string {
  const submitting = earlier.filter(({ kind }) => SUBMITTING.includes(kind));
  return submitting.length === 0 ? 'op-0' : chance.one(submitting).id;
}

function later(text: string, other: string, act: (client: Client, id: string) => Promise<unknown>): Drawn {
  return {
    text: `${text} what ${other} submitted`,
    async perform(client, tasksOf) {
      const [task] = tasksOf(other);
      if (task !== undefined) await act(client, task);
      return [];
    },
  };
}

// ------------------------------------------------------------ tasks

const SCRIPTS: readonly (readonly Behaviour[])[] = [
  ['return'],
  ['return'],
  ['return'],
  ['fail', 'return'],
  ['fail'],
  ['give_up'],
  ['crash', 'return'],
  ['crash', 'crash', 'return'],
  ['hang', 'return'],
  ['ignore', 'return'],
  ['progress'],
  ['wait'],
  ['crash', 'wait'],
];

const WORK_MS: readonly number[] = [0, 0, 5, 5, 50, 50, 300, 1500, 8000];

function drawScript(chance: Chance, workMs: readonly number[]): Script {
  return { does: chance.one(SCRIPTS), ms: chance.one(workMs) };
}

/** A handler that never ends needs a timeout, or the task would run forever through no fault of Muster. */
const limitOf = ({ does }: Script, chance: Chance): number | undefined =>
  does.includes('hang') || does.includes('ignore') ? chance.from(300, 3000) : chance.hit(0.1) ? 2000 : undefined;

interface Submission {
  readonly capability: string;
  readonly script: Script;
  readonly options: SubmitOptions;
}

function drawSubmission({ chance, at, workMs }: Drawing): Submission {
  const script = drawScript(chance, workMs);
  const timeoutMs = limitOf(script, chance);
  const options: SubmitOptions = {
    priority: chance.one(['P0', 'P1', 'P2', 'P3']),
    retry: { max_attempts: chance.from(1, 4), base_ms: chance.one([10, 200, 1000]), factor: 2, cap_ms: 3000 },
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(chance.hit(0.1) ? { deadlineAt: new Date(START + at + chance.from(100, 8000)) } : {}),
    ...(chance.hit(0.1) ? { notBefore: new Date(START + at + chance.from(100, 3000)) } : {}),
    ...(chance.hit(0.1) ? { requiresApproval: true } : {}),
  };
  const capability = chance.one(CAPABILITIES);
  if (chance.hit(0.1)) {
    // Not ben, which may be gone permanently: a task that no other agent may run would wait forever.
    const able = capability === 'ship' ? ['cat'] : ['ann', 'cat'];
    return { capability, script, options: { ...options, assignedTo: chance.one(able) } };
  }
  if (chance.hit(0.1)) return { capability, script, options: { ...options, route: 'least-connections' } };
  return { capability, script, options };
}

function submit({ capability, script, options }: Submission, idempotencyKey?: string): Drawn {
  const key = idempotencyKey === undefined ? '' : ` under ${idempotencyKey}`;
  const { retry, ...rest } = options;
  const said = { ...rest, attempts: retry?.max_attempts };
  return {
    text: `submit ${capability}${key}: ${script.does.join(', then ')} after ${script.ms} ms ${JSON.stringify(said)}`,
    async perform(client) {
      const given = idempotencyKey === undefined ? options : { ...options, idempotencyKey };
      return [(await client.submit(capability, { ...script, does: [...script.does] }, given)).id];
    },
  };
}

function drawRun(chance: Chance, at: number, workMs: readonly number[]): RunSpec {
  const count = chance.from(2, 6);
  const tasks = Array.from({ length: count }, (_, i) => {
    const script = drawScript(chance, workMs);
    const timeoutMs = limitOf(script, chance);
    const after = Array.from({ length: i }, (_unused, j) => j)
      .filter(() => chance.hit(0.45))
      .map((j) => ({ task: `t${j}`, on_failure: chance.one(['fail', 'skip', 'continue'] as const) }));
    return {
      key: `t${i}`,
      capability: chance.one(CAPABILITIES),
      parameters: { ...script, does: [...script.does] },
      priority: chance.one(['P0', 'P1', 'P2', 'P3'] as const),
      retry: { max_attempts: chance.from(1, 3), base_ms: 50, factor: 2, cap_ms: 2000 },
      after,
      ...(timeoutMs === undefined && !chance.hit(0.05)
        ? {}
        : {
            constraints: {
              ...(timeoutMs === undefined ? {} : { timeout: timeoutMs / 1000 }),
              ...(chance.hit(0.1) ? { requires_approval: true } : {}),
            },
          }),
      ...(chance.hit(0.05) ? { deadline_at: new Date(START + at + chance.from(500, 9000)).toISOString() } : {}),
    };
  });
  return { tasks } as RunSpec;
}

function run(spec: RunSpec): Drawn {
  const tasks = spec.tasks.map(({ key, capability, parameters, after }) => {
    const { does } = parameters as unknown as Script;
    const edges = (after ?? []).map((edge) => (typeof edge === 'string' ? edge : `${edge.task}:${edge.on_failure}`));
    return `${key} ${capability} ${does.join('/')}${edges.length === 0 ? '' : ` after ${edges.join(' ')}`}`;
  });
  return {
    text: `run [${tasks.join('; ')}]`,
    perform: async (client) => (await client.run(spec)).tasks,
    smaller: () => (spec.tasks.length <= 1 ? [] : spec.tasks.map(({ key }) => run(without(spec, key!)))),
  };
}

function without(spec: RunSpec, key: string): RunSpec {
  const tasks = spec.tasks
    .filter((task) => task.key !== key)
    .map((task) => ({
      ...task,
      after: (task.after ?? []).filter((edge) => (typeof edge === 'string' ? edge : edge.task) !== key),
    }));
  return { ...spec, tasks };
}

function append(chance: Chance, workMs: readonly number[], other: string): Drawn {
  const script = drawScript(chance, workMs);
  const timeoutMs = limitOf(script, chance);
  const capability = chance.one(CAPABILITIES);
  const onFailure = chance.one(['fail', 'skip', 'continue'] as const);
  return {
    text: `append ${capability} (${script.does.join(', then ')}) after what ${other} submitted`,
    async perform(client, tasksOf) {
      const after = tasksOf(other).slice(0, 2);
      if (after.length === 0) return [];
      const options = { after, onFailure, ...(timeoutMs === undefined ? {} : { timeoutMs }) };
      return [(await client.submit(capability, { ...script, does: [...script.does] }, options)).id];
    },
  };
}
