// Runs the steps of a plan. Unlike a pattern, a plan that fails waits for its running tasks and reports every step, so
// that the next plan can build on the finished work.
import type { Flow } from '../../core/workflows/flow/flow.js';
import type { RunningFlow } from '../../core/workflows/flow/running-flow.js';
import { ancestors, dependenciesOf } from '../../modules/automation/patterns/order.js';
import type { PlanStep, PlanSteps, StepReport } from './contract.js';
import { type Done, type Failed, type Reuse, workKey } from './reuse.js';
import { type End, type Ends, inputsOf, resultOf, scopeOf, stepsReadBy } from './step.js';

/** What differs between the versions of the workflow. */
export interface Rules {
  isSkipped(step: PlanStep, ends: Ends): boolean;
  reuse(steps: PlanSteps, earlier: readonly Done[], failed: readonly Failed[]): Reuse;
  /** Explains `reuse` to the model. */
  readonly reuseAdvice: string;
}

export interface Executed {
  /** In the order of the plan. */
  readonly steps: readonly StepReport[];
  /** The tasks that this plan has completed. */
  readonly finished: readonly Done[];
  readonly failed: readonly Failed[];
  /** The errors of the tasks that failed. */
  readonly errors: readonly Error[];
}

export async function execute(
  flow: Flow,
  plan: number,
  steps: PlanSteps,
  rules: Rules,
  reuse: Reuse,
): Promise<Executed> {
  const after = dependenciesOf(steps);
  const ends: Ends = new Map();
  /** By step that has a result. */
  const tasksOf = new Map<string, readonly Done[]>();
  const finished: Done[] = [];
  const failed: Failed[] = [];
  const allErrors: Error[] = [];
  let hasFailed = false;

  /** The ids of the tasks in context.dependencies(). Without `after`, a later run of a task replaces an earlier one. */
  const dependenciesFor = (name: string): Record<string, string> => {
    const named = (steps[name]!.after ?? [...ancestors(name, after)]).flatMap((step) =>
      (tasksOf.get(step) ?? []).map((task, i) => ({ step, task, key: steps[step]!.each ? `${step} ${i + 1}` : step })),
    );
    const isReplaced = (step: string, { key }: Done): boolean =>
      named.some((later) => later.task.key === key && ancestors(later.step, after).has(step));
    const current = named.filter(({ step, task }) => steps[name]!.after !== undefined || !isReplaced(step, task));
    return Object.fromEntries(current.map(({ key, task }) => [key, task.id]));
  };

  const run = async (name: string, step: PlanStep): Promise<End> => {
    if (hasFailed) return { status: 'not_started' };
    const earlier = ancestors(name, after);
    const seen = new Map([...earlier].map((other) => [other, ends.get(other)!]));
    if (rules.isSkipped(step, seen)) return { status: 'skipped' };
    const inputs = inputsOf(step, scopeOf(seen));
    if (typeof inputs === 'string') return { status: 'failed', error: inputs };
    const prefix = plan === 1 ? name : `${name} (plan ${plan})`;
    const before = new Set([...earlier].flatMap((other) => tasksOf.get(other) ?? []));
    const dependencies = dependenciesFor(name);
    let submitted = 0;
    const perform = async (input: unknown, i: number): Promise<Done | { readonly error: Error }> => {
      const key = workKey(step.task, input);
      const reused = reuse.take(name, i, key);
      if (reused !== undefined) return reused;
      submitted += 1;
      const own = step.each === undefined ? prefix : `${prefix} ${i + 1}`;
      const end = (await flow.allSettled({ [own]: [step.task, input, { dependencies }] as const }))[own]!;
      // Other steps must not start while the remaining tasks of this one finish.
      hasFailed ||= 'error' in end;
      const task = { capability: step.task, key, plan, step: name, before };
      if ('error' in end) {
        failed.push({ ...task, reads: new Set(stepsReadBy(step.when).flatMap((read) => tasksOf.get(read) ?? [])) });
        return end;
      }
      const id = (flow as RunningFlow).progress.steps.get(own)!.task!;
      return { ...task, id, result: end.value };
    };
    const outcomes = await Promise.all(inputs.map(perform));
    const tasks = outcomes.filter((each) => 'id' in each);
    const errors = outcomes.flatMap((each) => ('error' in each ? [each.error] : []));
    finished.push(...tasks.filter((task) => task.plan === plan));
    allErrors.push(...errors);
    if (errors.length > 0) {
      const share = step.each === undefined ? '' : `${errors.length} of ${outcomes.length} tasks failed. `;
      return { status: 'failed', error: `${share}${errors[0]!.message}`.slice(0, 1000) };
    }
    tasksOf.set(name, tasks);
    const results = tasks.map(({ result }) => result);
    return { status: submitted === 0 && tasks.length > 0 ? 'reused' : 'completed', result: resultOf(step, results) };
  };

  const begun = new Map<string, Promise<void>>();
  const begin = (name: string): Promise<void> =>
    begun.getOrInsertComputed(name, () =>
      Promise.all(after.get(name)!.map(begin)).then(async () => {
        const end = await run(name, steps[name]!);
        hasFailed ||= end.status === 'failed';
        ends.set(name, end);
      }),
    );
  await Promise.all(Object.keys(steps).map(begin));
  const reports = Object.entries(steps).map(([step, { task }]) => ({
    plan,
    step,
    capability: task,
    ...ends.get(step),
  }));
  return { steps: reports as StepReport[], finished, failed, errors: allErrors };
}
