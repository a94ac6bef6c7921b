// Runs the steps of a plan with the semantics of patterns. Unlike a pattern, a plan that fails waits for its running
// tasks and reports every step, so that the next plan can build on the finished work.
import { MAX_SUBTASKS } from '../agent/durable/waits.js';
import type { Flow, Settled } from '../agent/workflow/flow.js';
import { digestOf } from '../base/json/digest.js';
import { ancestors, dependenciesOf } from '../features/patterns/order.js';
import { expressionsIn, fill, holds, parseExpression, type Scope } from '../features/patterns/template.js';
import { TRUTH } from '../features/patterns/truth.js';
import type { PlanStep, PlanSteps, StepReport } from './contract.js';

/** The results of the tasks that earlier plans have completed, by workKey(). */
export type Finished = ReadonlyMap<string, unknown>;

const workKey = (capability: string, input: unknown): string => digestOf([capability, input]);

export interface Executed {
  /** In the order of the plan. */
  readonly steps: readonly StepReport[];
  readonly finished: Finished;
  /** The errors of the tasks that failed. */
  readonly errors: readonly Error[];
}

/** The input of each task of a step, or the reason why the step cannot run. */
function inputsOf({ each, input = {} }: PlanStep, scope: Scope): readonly unknown[] | string {
  if (each === undefined) return [fill(input, scope)];
  const items = fill(each, scope);
  if (!Array.isArray(items)) return `'each' must be a list, but is ${JSON.stringify(items).slice(0, 100)}`;
  if (items.length > MAX_SUBTASKS) return `'each' has ${items.length} items, but the limit is ${MAX_SUBTASKS}`;
  return items.map((item, index) => fill(input, { ...scope, item, index: index + 1 }));
}

const resultOf = (step: PlanStep, results: readonly unknown[]): unknown =>
  step.each === undefined ? results[0] : results;

/** A task with the same capability and input as one in `earlier` is not submitted again. */
export async function execute(flow: Flow, plan: number, steps: PlanSteps, earlier: Finished): Promise<Executed> {
  const after = dependenciesOf(steps);
  const finished = new Map(earlier);
  const allErrors: Error[] = [];
  let hasFailed = false;
  type End = Pick<StepReport, 'status' | 'error'> & { readonly result?: unknown };

  const run = async (name: string, step: PlanStep, scope: Scope): Promise<End> => {
    if (hasFailed) return { status: 'not_started' };
    if (step.when !== undefined && !holds(step.when, scope, TRUTH)) return { status: 'skipped' };
    const inputs = inputsOf(step, scope);
    if (typeof inputs === 'string') return { status: 'failed', error: inputs };
    const prefix = plan === 1 ? name : `${name} (plan ${plan})`;
    const tasks = inputs.map((input, i) => ({
      name: step.each === undefined ? prefix : `${prefix} ${i + 1}`,
      key: workKey(step.task, input),
      input,
    }));
    const open = tasks.filter(({ key }) => !earlier.has(key));
    const ended = new Map<string, Settled<unknown>>();
    const submit = async ({ name, input }: (typeof open)[number]): Promise<void> => {
      const end = (await flow.allSettled({ [name]: [step.task, input] as const }))[name]!;
      // Other steps must not start while the remaining tasks of this one finish.
      hasFailed ||= 'error' in end;
      ended.set(name, end);
    };
    await Promise.all(open.map(submit));
    const errors: Error[] = [];
    const results = tasks.map(({ name, key }) => {
      if (earlier.has(key)) return earlier.get(key);
      const end = ended.get(name)!;
      if ('error' in end) return void errors.push(end.error);
      finished.set(key, end.value);
      return end.value;
    });
    allErrors.push(...errors);
    if (errors.length > 0) {
      const share = step.each === undefined ? '' : `${errors.length} of ${tasks.length} tasks failed. `;
      return { status: 'failed', error: `${share}${errors[0]!.message}`.slice(0, 1000) };
    }
    return { status: open.length === 0 && tasks.length > 0 ? 'reused' : 'completed', result: resultOf(step, results) };
  };

  const begun = new Map<string, Promise<void>>();
  const ends = new Map<string, End>();
  const begin = (name: string): Promise<void> => {
    if (!begun.has(name))
      begun.set(
        name,
        Promise.all(after.get(name)!.map(begin)).then(async () => {
          const results = [...ancestors(name, after)].map((other) => [other, ends.get(other)!.result ?? null]);
          const end = await run(name, steps[name]!, { steps: Object.fromEntries(results) });
          hasFailed ||= end.status === 'failed';
          ends.set(name, end);
        }),
      );
    return begun.get(name)!;
  };
  await Promise.all(Object.keys(steps).map(begin));
  const reports = Object.entries(steps).map(([step, { task }]) => ({
    plan,
    step,
    capability: task,
    ...ends.get(step),
  }));
  return { steps: reports as StepReport[], finished, errors: allErrors };
}

/** The steps that are certain to submit no task, because earlier plans have completed all their tasks. */
export function doneSteps(steps: PlanSteps, earlier: Finished): string[] {
  const results = new Map<string, unknown>();
  const isKnown = (value: unknown): boolean =>
    [...expressionsIn(value)]
      .flatMap((text) => parseExpression(text)!.paths)
      .every(([first, name]) => first !== 'steps' || results.has(name!));
  const done = new Set<string>();
  // `after` may name a later step, so one pass is not enough.
  for (let before = -1; before < done.size; ) {
    before = done.size;
    for (const [name, step] of Object.entries(steps)) {
      const scope = { steps: Object.fromEntries(results) };
      const inputs = isKnown([step.each, step.input]) ? inputsOf(step, scope) : [];
      const keys = typeof inputs === 'string' ? [] : inputs.map((input) => workKey(step.task, input));
      if (keys.length === 0 || !keys.every((key) => earlier.has(key))) continue;
      done.add(name);
      if (step.when === undefined || (isKnown(step.when) && holds(step.when, scope, TRUTH)))
        results.set(
          name,
          resultOf(
            step,
            keys.map((key) => earlier.get(key)),
          ),
        );
    }
  }
  return Object.keys(steps).filter((name) => done.has(name));
}
