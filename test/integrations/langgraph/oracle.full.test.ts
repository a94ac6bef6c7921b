// Generated programs give the same result on Muster as with LangGraph alone, and have no additional effect.
//
// On Muster, the task is suspended at every question and wait, and a failed attempt is retried. Without Muster, a wait
// returns immediately. Failures are switched off there, since LangGraph would not retry them.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { AIMessage } from '@langchain/core/messages';
import { tool } from '@langchain/core/tools';
import {
  Annotation,
  Command,
  entrypoint,
  getConfig,
  getCurrentTaskInput,
  type Interrupt,
  interrupt,
  MemorySaver,
  Send,
  START,
  StateGraph,
  task,
} from '@langchain/langgraph';
import { ToolNode } from '@langchain/langgraph/prebuilt';
import * as fc from 'fast-check';
import { z } from 'zod';
import { contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { parallel, Stage } from './stage.js';

type Kind = 'works' | 'lingers' | 'fails' | 'asks' | 'waits';
type Step =
  | {
      readonly shape: 'parallel' | 'send' | 'loop' | 'tasks' | 'tasks of nodes' | 'tools' | 'handled' | 'gathered';
      readonly kinds: readonly Kind[];
    }
  | { readonly shape: 'subgraph' | 'invoked'; readonly steps: readonly Step[] };
interface Program {
  readonly steps: readonly Step[];
  readonly root: 'graph' | 'graph with an output schema' | 'entrypoint';
  readonly config: { readonly recursionLimit: number; readonly maxConcurrency?: number };
}

const some = <T>(items: fc.Arbitrary<T>, maxLength: number) => fc.array(items, { minLength: 1, maxLength });
const flat = fc.record({
  shape: fc.constantFrom('parallel', 'send', 'loop', 'tasks', 'tasks of nodes', 'tools', 'handled', 'gathered'),
  kinds: some(fc.constantFrom('works', 'lingers', 'fails', 'asks', 'waits'), 3),
});
const nested = fc.record({ shape: fc.constantFrom('subgraph', 'invoked'), steps: some(flat, 2) });
const programs: fc.Arbitrary<Program> = fc.record({
  steps: some(fc.oneof(flat, flat, nested), 3),
  root: fc.constantFrom('graph', 'graph with an output schema', 'entrypoint'),
  config: fc.record(
    { recursionLimit: fc.constantFrom(3, 5, 25, 25), maxConcurrency: fc.constant(2) },
    { requiredKeys: ['recursionLimit'] },
  ),
});

/** Long enough for a failure or a suspension to overtake the node. */
const LINGER_TURNS = 10_000;

/** What one run of a program does to the world. */
class Outside {
  readonly effects: string[] = [];
  readonly #failed = new Set<string>();

  /** The effect follows the failure or wait, because LangGraph restarts such a node. */
  async act(kind: Kind, name: string, config: object = getConfig()): Promise<string> {
    const context = contextOf(config);
    if (kind === 'fails' && context && !this.#failed.has(name)) {
      this.#failed.add(name);
      throw new Error(`${name} is unavailable`);
    }
    if (kind === 'waits') await context?.approval(name);
    const result = kind === 'asks' ? `${name}=${interrupt(name)}` : name;
    this.effects.push(name);
    if (kind === 'lingers' && context) for (let turn = 0; turn < LINGER_TURNS; turn++) await nextTurn();
    return result;
  }
}

const log = Annotation<string[]>({ reducer: (all, more) => [...all, ...more], default: () => [] });
const Public = Annotation.Root({ log });
const State = Annotation.Root({ log, secret: Annotation<string>(), round: Annotation<number>() });
type Builder = StateGraph<typeof State, typeof State.State, typeof State.Update, string>;

function graphOf(steps: readonly Step[], outside: Outside, path: string, hidesState: boolean) {
  const builder = new StateGraph({ state: State, output: hidesState ? Public : State }) as unknown as Builder;
  let last: string = START;
  for (const [i, step] of steps.entries()) {
    const name = `${path}${i}`;
    const join = `${name}-join`;
    builder.addNode(join, () => ({ secret: name, round: 0 }));
    addStep(builder, step, outside, { last, name, join });
    last = join;
  }
  return builder.compile();
}

function addStep(builder: Builder, step: Step, outside: Outside, names: Record<'last' | 'name' | 'join', string>) {
  const { last, name, join } = names;
  const add = (node: unknown, id = name) =>
    builder
      .addNode(id, node as never)
      .addEdge(last, id)
      .addEdge(id, join);
  if ('steps' in step) {
    const inner = graphOf(step.steps, outside, `${name}-`, true);
    return add(step.shape === 'subgraph' ? inner : () => inner.invoke({}));
  }
  const { kinds } = step;
  const act = (i: number, config?: object) => outside.act(kinds[i]!, `${name}-${i}`, config);
  const logs = async (i: number) => ({ log: [await act(i)] });
  switch (step.shape) {
    case 'parallel':
      return kinds.map((_, i) => add(() => logs(i), `${name}-${i}`));
    case 'send':
      return builder
        .addNode(name, ({ round }) => logs(round))
        .addConditionalEdges(last, () => kinds.map((_, round) => new Send(name, { round })))
        .addEdge(name, join);
    case 'tools':
      return add(() => callTools(kinds, act));
    case 'tasks':
      return add(async () => ({ log: await Promise.all(kinds.map((_, i) => task('act', act)(i))) }));
    case 'tasks of nodes':
      return kinds.map((_, i) => add(async () => ({ log: [await task('act', act)(i)] }), `${name}-${i}`));
    case 'gathered':
      return add(() => gather(kinds.map((_, i) => parallel({ act: () => logs(i) }).invoke({}))));
    case 'handled': {
      const errorHandler = () => ({ log: ['handled'] });
      builder.addNode(name, () => Promise.reject(new Error('declined')), { errorHandler }).addEdge(last, name);
      return add(() => logs(0), `${name}-0`);
    }
    case 'loop': {
      const loops = async ({ round = 0 }) =>
        new Command({ update: { ...(await logs(round)), round: round + 1 }, goto: kinds[round + 1] ? name : join });
      return builder.addNode(name, loops, { ends: [name, join] }).addEdge(last, name);
    }
  }
}

/** LangGraph alone returns the first question while the other subgraphs still run, so there the node waits for them. */
async function gather(subgraphs: readonly Promise<{ log: string[] }>[]) {
  if (contextOf(getConfig()) === undefined) await Promise.allSettled(subgraphs);
  return { log: (await Promise.all(subgraphs)).flatMap((state) => state.log) };
}

/** LangGraph alone mixes up the questions of parallel calls, so there each call gets a task. */
async function callTools(kinds: readonly Kind[], act: (i: number, config?: object) => Promise<string>) {
  const { secret } = getCurrentTaskInput<typeof State.State>();
  if (contextOf(getConfig()) === undefined)
    return { log: await Promise.all(kinds.map(async (_, i) => `${await task('act', act)(i)} ${secret}`)) };
  const call = async ({ i }: { i: number }, config: object) =>
    new Command({ update: { log: [`${await act(i, config)} ${getCurrentTaskInput<typeof State.State>().secret}`] } });
  const acts = tool(call, { name: 'act', schema: z.object({ i: z.number() }) });
  const tool_calls = kinds.map((_, i) => ({ id: `${i}`, name: 'act', args: { i } }));
  return new ToolNode([acts], { handleToolErrors: false }).invoke([new AIMessage({ content: '', tool_calls })]);
}

function build({ steps, root }: Program, outside: Outside) {
  const graph = graphOf(steps, outside, 's', root !== 'graph');
  return root === 'entrypoint' ? (entrypoint('main', () => graph.invoke({})) as unknown as typeof graph) : graph;
}

async function runAlone(program: Program) {
  const outside = new Outside();
  const graph = build(program, outside);
  graph.checkpointer = new MemorySaver();
  const finish = async (input: object): Promise<unknown> => {
    const state = await graph.invoke(input, { ...program.config, configurable: { thread_id: '1' } });
    const asked: Interrupt[] | undefined = Object(state).__interrupt__;
    if (asked === undefined) return state;
    return finish(new Command({ resume: Object.fromEntries(asked.map(({ id, value }) => [id, `yes to ${value}`])) }));
  };
  const result = await finish({}).catch((error) => error.name);
  return { result, effects: outside.effects.sort() };
}

async function runOnMuster(program: Program) {
  const outside = new Outside();
  const stage = await Stage.open();
  const { client } = stage;
  try {
    const retry = { base_ms: 1, cap_ms: 1, max_attempts: 100 };
    await stage.start(graphCapability('graph', build(program, outside), { config: program.config, retry }));
    const { id } = await client.submit('graph', {});
    const answerOne = async () => {
      const { status } = (await client.task(id))!;
      const [waiting] = status === 'suspended' ? await client.approvals() : [];
      const key = waiting?.approvals.at(-1);
      if (key !== undefined) await client.approve(id, { key, note: `yes to ${waiting!.questions?.[key]}` });
      return status;
    };
    await eventually(answerOne, (status) => status === 'completed' || status === 'dead', { everyMs: 2 });
    const { output, error } = await client.outcome(id);
    return {
      result: output ?? (error!.message.includes('Recursion limit') ? 'GraphRecursionError' : error),
      effects: outside.effects.sort(),
    };
  } finally {
    await stage.close();
  }
}

const compare = async (program: Program) => expect(await runOnMuster(program)).toEqual(await runAlone(program));

it.each<[string, Step, Partial<Program['config']>]>([
  ['a node works beside a wait', { shape: 'parallel', kinds: ['lingers', 'waits'] }, {}],
  ['a task works beside a wait', { shape: 'tasks', kinds: ['lingers', 'waits'] }, {}],
  ['a task works beside a failure', { shape: 'tasks', kinds: ['lingers', 'fails'] }, {}],
  ['a node works beside the failed task of another', { shape: 'tasks of nodes', kinds: ['lingers', 'fails'] }, {}],
  ['the tasks of two nodes fail', { shape: 'tasks of nodes', kinds: ['fails', 'fails', 'lingers'] }, {}],
  ['a node is queued behind a failure', { shape: 'send', kinds: ['fails', 'fails', 'works'] }, { maxConcurrency: 2 }],
  ['a node begins beside a failure', { shape: 'send', kinds: ['fails', 'works', 'lingers'] }, { maxConcurrency: 2 }],
  ['a tool works beside a failure', { shape: 'tools', kinds: ['lingers', 'fails', 'works'] }, {}],
  ['tools ask beside each other', { shape: 'tools', kinds: ['asks', 'works', 'asks'] }, {}],
  ['a subgraph works beside a failure', { shape: 'gathered', kinds: ['fails', 'lingers'] }, {}],
  ['a subgraph works beside a question', { shape: 'gathered', kinds: ['asks', 'lingers', 'waits'] }, {}],
  ['a loop waits and fails', { shape: 'loop', kinds: ['waits', 'fails', 'waits'] }, { recursionLimit: 3 }],
])('equals LangGraph if %s', (_, step, config) =>
  compare({ steps: [step], root: 'graph', config: { recursionLimit: 25, ...config } }),
);

it(
  'equals LangGraph for generated programs',
  () => fc.assert(fc.property(programs, compare), { numRuns: caseCount(90), endOnFailure: true }),
  300_000,
);
