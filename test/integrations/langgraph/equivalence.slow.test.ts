// Invariant: whatever fails or restarts, a graph gives the result of an uninterrupted run. It asks each question once,
// uses the results that the person saw, and repeats a task only for a node that failed after it got the result.
import { once } from 'node:events';
import { interrupt, type LangGraphRunnableConfig, START, StateGraph } from '@langchain/langgraph';
import * as fc from 'fast-check';
import { capability } from '../../../src/core/worker/capability.js';
import { ask, contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { Stage, State } from './stage.js';

/** Each fault happens once: `fail` and `restart` on the first pass, `fail later` after the next question was asked. */
type Operation = 'ask' | 'ask two' | 'question' | 'fail' | 'fail later' | 'restart';
type Node = { readonly operations: readonly Operation[]; readonly hasRetryPolicy: boolean } | { readonly sub: Plan };
/** The steps of a graph. The nodes of a step run in parallel. */
type Plan = readonly (readonly Node[])[];

const OPERATIONS = ['ask', 'ask', 'ask two', 'question', 'question', 'fail', 'fail later', 'restart'] as const;
const leaves = fc.record({
  operations: fc.array(fc.constantFrom(...OPERATIONS), { minLength: 1, maxLength: 6 }),
  hasRetryPolicy: fc.boolean(),
});
const plansOf = (nodes: fc.Arbitrary<Node>, width: number): fc.Arbitrary<Plan> =>
  fc.array(fc.array(nodes, { minLength: 1, maxLength: width }), { minLength: 1, maxLength: 2 });
const plans = (width: number) =>
  plansOf(
    fc.oneof({ weight: 3, arbitrary: leaves }, { weight: 1, arbitrary: fc.record({ sub: plansOf(leaves, width) }) }),
    width,
  );

/** What the operations of a node do. `site` identifies an operation within the whole plan. */
interface Environment {
  ask(site: string, runtime: LangGraphRunnableConfig): Promise<string>;
  question(text: string): unknown;
  fault(site: string, operations: readonly Operation[], index: number, runtime: LangGraphRunnableConfig): Promise<void>;
}

const RETRY_POLICY = { maxAttempts: 2, initialInterval: 1, jitter: false, logWarning: false };

function build(plan: Plan, environment: Environment, path = 'n') {
  const builder = new StateGraph<typeof State, typeof State.State, typeof State.Update, string>(State);
  let previous: string[] = [];
  for (const [step, nodes] of plan.entries()) {
    const names = nodes.map((_, i) => `${path}-${step}${i}`);
    for (const [i, node] of nodes.entries()) {
      const name = names[i]!;
      if ('sub' in node) builder.addNode(name, build(node.sub, environment, name) as never);
      else
        builder.addNode(
          name,
          (_, runtime) => perform(name, node.operations, environment, runtime),
          node.hasRetryPolicy ? { retryPolicy: RETRY_POLICY } : {},
        );
      builder.addEdge(step === 0 ? START : previous, name);
    }
    previous = names;
  }
  return builder.compile();
}

async function perform(
  name: string,
  operations: readonly Operation[],
  environment: Environment,
  runtime: LangGraphRunnableConfig,
) {
  const results: string[] = [];
  const log: string[] = [];
  for (const [i, operation] of operations.entries()) {
    const site = `${name}.${i}`;
    if (operation === 'ask') results.push(await environment.ask(site, runtime));
    else if (operation === 'ask two')
      results.push(...(await Promise.all(['a', 'b'].map((part) => environment.ask(`${site}.${part}`, runtime)))));
    else if (operation === 'question') {
      const text = `${site} with [${results}]?`;
      log.push(`${text} ${environment.question(text) === answerTo(text) ? 'answered' : 'WRONG ANSWER'}`);
    } else await environment.fault(site, operations, i, runtime);
  }
  return { log: [...log, `${name} used [${results}]`] };
}

const answerTo = (question: string): string => `yes to ${question}`;
/** A result ends with the number of the execution that produced it. */
const normalized = ({ log }: { log: string[] }): string[] => log.map((line) => line.replace(/#\d+/g, '')).sort();

/** By site of an ask: one execution, and one more for each failure before the node's next question. */
function executionsOf(plan: Plan, path = 'n'): [site: string, count: number][] {
  return plan.flatMap((nodes, step) =>
    nodes.flatMap((node, n) => {
      const name = `${path}-${step}${n}`;
      if ('sub' in node) return executionsOf(node.sub, name);
      return node.operations.flatMap((operation, i): [string, number][] => {
        const rest = [...node.operations.slice(i), 'question'];
        const count = 1 + rest.slice(0, rest.indexOf('question')).filter((one) => one === 'fail').length;
        const parts = operation === 'ask' ? [''] : operation === 'ask two' ? ['.a', '.b'] : [];
        return parts.map((part) => [`${name}.${i}${part}`, count]);
      });
    }),
  );
}

async function runUninterrupted(plan: Plan) {
  const questions: string[] = [];
  const graph = build(plan, {
    ask: async (site) => site,
    question: (text) => {
      questions.push(text);
      return answerTo(text);
    },
    fault: async () => undefined,
  });
  return { log: normalized(await graph.invoke({ log: [] })), questions: questions.sort() };
}

async function runWithFaults(plan: Plan) {
  const stage = await Stage.open({ MUSTER_DRAIN_MS: 0 });
  const { client } = stage;
  const executions = new Map<string, number>();
  const questions: string[] = [];
  const faulted = new Set<string>();
  let restarts = Promise.resolve();
  const graph = build(plan, {
    ask: async (site, runtime) => String(await ask(client, 'work', { site }, runtime)),
    question: (text) => interrupt(text),
    async fault(site, operations, index, runtime) {
      runtime.signal!.throwIfAborted();
      const next = site.replace(/\d+$/, String(operations.indexOf('question', index)));
      if (operations[index] === 'fail later' && !questions.some((text) => text.startsWith(`${next} `))) return;
      if (faulted.has(site)) return;
      faulted.add(site);
      if (operations[index] !== 'restart') throw new Error(`${site} fails`);
      restarts = restarts.then(async () => {
        await running.stop();
        running = await stage.start(offer);
      });
      const { signal } = contextOf(runtime)!;
      if (!signal.aborted) await once(signal, 'abort');
      throw signal.reason;
    },
  });
  const offer = graphCapability('graph', graph, { retry: { base_ms: 1, cap_ms: 1, max_attempts: 100 } });
  let running = await stage.start(offer);
  try {
    await stage.start(
      capability('work').handle((input) => {
        const { site } = input as { site: string };
        executions.set(site, (executions.get(site) ?? 0) + 1);
        return `${site}#${executions.get(site)}`;
      }),
    );
    const task = await client.submit('graph', { log: [] });
    const answerOne = async (): Promise<string | undefined> => {
      const [waiting] = await client.approvals();
      const key = waiting?.approvals.at(questions.length % waiting.approvals.length);
      const text = key === undefined ? undefined : waiting!.questions?.[key];
      if (text !== undefined) {
        questions.push(text);
        expect(await client.approve(task, { key: key!, note: answerTo(text) })).toBe(true);
      }
      return (await client.task(task.id))?.status;
    };
    await eventually(answerOne, (status) => status === 'completed' || status === 'dead', { everyMs: 2 });
    const log = normalized((await client.result(task)) as { log: string[] });
    return { log, questions: normalized({ log: questions }), executions };
  } finally {
    await restarts;
    await stage.close();
  }
}

jest.setTimeout(300_000);

it('gives the result of an uninterrupted run for sequential graphs', () =>
  fc.assert(
    fc.property(plans(1), async (plan) => {
      const executions = new Map(executionsOf(plan));
      expect(await runWithFaults(plan)).toEqual({ ...(await runUninterrupted(plan)), executions });
    }),
    { numRuns: caseCount(40), endOnFailure: true },
  ));

it('gives the result of an uninterrupted run for parallel graphs', () =>
  fc.assert(
    fc.property(plans(3), async (plan) => {
      const { executions, ...seen } = await runWithFaults(plan);
      expect(seen).toEqual(await runUninterrupted(plan));
      // A failure does not count if the fault of a parallel node ends the attempt first.
      expect(executionsOf(plan).filter(([site, count]) => executions.get(site)! > count)).toEqual([]);
    }),
    { numRuns: caseCount(25), endOnFailure: true },
  ));
