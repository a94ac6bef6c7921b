// Decides which tasks of a new plan return the result of an earlier plan.
//
// A completed task stands in for one task with the same capability and input, provided that nothing new comes before it.
// Otherwise its result may be outdated, but repeating it may repeat an effect. If a condition reads it, it is evidence
// and runs again. In every other case the plan must choose with `again`, and the approver sees that choice.
import { digestOf } from '../../base/json/digest.js';
import { ancestors, dependenciesOf } from '../../modules/automation/patterns/order.js';
import type { PlanSteps } from './contract.js';
import { type Ends, inputsOf, isSkipped, resultOf, scopeOf, stepsReadBy } from './step.js';

/** A task that a plan has completed. */
export interface Done {
  readonly id: string;
  readonly capability: string;
  /** See workKey(). */
  readonly key: string;
  readonly result: unknown;
  readonly plan: number;
  readonly step: string;
  /** The tasks that its step waited for, directly or indirectly. */
  readonly before: ReadonlySet<Done>;
}

/** A task that has failed. It may still have changed something. */
export type Failed = Omit<Done, 'id' | 'result'> & {
  /** The tasks that its condition read. It acted on their results, and did not change what they checked. */
  readonly reads: ReadonlySet<Done>;
};

export interface Reuse {
  /** The steps that are certain to submit no task. */
  readonly done: string[];
  /** The steps that may submit a task which an earlier plan has completed. */
  readonly repeated: string[];
  /** Why the plan cannot run as it is. Written for the model. */
  readonly problems: string[];
  /** The earlier task that stands in for a task of a step. Call it once for each task. */
  take(step: string, index: number, key: string): Done | undefined;
}

export const workKey = (capability: string, input: unknown): string => digestOf([capability, input]);

const ranAfter = (one: Done | Failed, other: Done): boolean => one.plan > other.plan || one.before.has(other);

export function planReuse(steps: PlanSteps, earlier: readonly Done[], failed: readonly Failed[]): Reuse {
  const after = dependenciesOf(steps);
  const evidence = new Set(Object.values(steps).flatMap(({ when }) => stepsReadBy(when)));
  const free = new Set(earlier);
  /** By step whose inputs are known: what stands in for each of its tasks. */
  const assigned = new Map<string, (Done | undefined)[]>();
  /** The steps whose ends are known before the plan runs. All others count as new work. */
  const ends: Ends = new Map();
  const [done, repeated, undecided] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const problems: string[] = [];

  const assign = (name: string): void => {
    const step = steps[name]!;
    const before = [...ancestors(name, after)];
    const knows = (names: readonly string[]): boolean => names.every((other) => ends.has(other));
    const knowsInputs = knows(stepsReadBy([step.each, step.input]));
    const isDecided = knowsInputs && knows([...stepsReadBy(step.when), ...(step.after ?? [])]);
    if (isDecided && isSkipped(step, ends)) return void ends.set(name, { status: 'skipped' });

    const followsNewWork = !knows(before);
    const reusedBefore = before.flatMap((other) => assigned.get(other) ?? []).filter((task) => task !== undefined);
    const isCurrent = (task: Done): boolean =>
      !followsNewWork &&
      reusedBefore.every((other) => (evidence.has(name) ? ranAfter(task, other) : !ranAfter(other, task)));
    const mayReuse = (isOutdated: boolean): boolean => {
      if (step.again === true) return false;
      if (!isOutdated) return true;
      if (!evidence.has(name) && step.again === undefined) undecided.add(name);
      if (evidence.has(name) && step.again === false)
        problems.push(
          `steps.${name}: a condition reads its result, which is older than the steps before it. Remove 'again', so that it runs again, or move it before those steps`,
        );
      return !evidence.has(name);
    };
    const isSameCapability = ({ capability }: Done): boolean => capability === step.task;

    if (!knowsInputs) {
      const reuses = [...free].some(isSameCapability) && mayReuse(true);
      if (!reuses) assigned.set(name, []);
      if (!reuses && earlier.some(isSameCapability)) repeated.add(name);
      return;
    }
    const inputs = inputsOf(step, scopeOf(ends));
    const keys = typeof inputs === 'string' ? [] : inputs.map((input) => workKey(step.task, input));
    // A name tells a check before a change from the same check after it. Otherwise the latest result counts.
    const hasTwin = Object.entries(steps).some(([other, { task }]) => other !== name && task === step.task);
    const tasks = keys.map((key) => {
      const matches = [...free].filter((task) => task.key === key);
      const current = matches.filter(isCurrent);
      const found = current.findLast((task) => hasTwin && task.step === name) ?? current.at(-1) ?? matches.at(-1);
      if (found !== undefined && mayReuse(current.length === 0)) return free.delete(found) ? found : undefined;
      if (earlier.some((task) => task.key === key)) repeated.add(name);
      return undefined;
    });
    assigned.set(name, tasks);
    if (typeof inputs === 'string' || tasks.includes(undefined)) return;
    if (tasks.length > 0) done.add(name);
    const results = tasks.map((task) => task!.result);
    if (isDecided) ends.set(name, { status: 'reused', result: resultOf(step, results) });
  };

  const visited = new Set<string>();
  const visit = (name: string): void => {
    if (visited.has(name)) return;
    visited.add(name);
    for (const other of after.get(name)!) visit(other);
    assign(name);
  };
  for (const name of Object.keys(steps)) visit(name);

  // Work that the new plan omits has still happened, and may have changed what a check found.
  const omitted = failed.filter(({ capability }) =>
    Object.entries(steps).every(([name, { task }]) => task !== capability || done.has(name)),
  );
  for (const name of evidence) {
    const isFollowed = (task: Done | undefined): boolean =>
      task !== undefined &&
      [...free, ...omitted.filter(({ reads }) => !reads.has(task))].some((other) => ranAfter(other, task));
    if (steps[name]!.again === undefined && assigned.get(name)?.some(isFollowed)) undecided.add(name);
  }
  for (const name of undecided)
    problems.push(
      `steps.${name}: an earlier plan completed this task, but other work has run since or comes before it now. Set "again": true if its result may be outdated, as for a test or a build, or "again": false if it must not be repeated, as for a payment or a message`,
    );

  const inOrder = (names: ReadonlySet<string>): string[] => Object.keys(steps).filter((name) => names.has(name));
  return {
    done: inOrder(done),
    repeated: inOrder(repeated),
    problems: [...new Set(problems)],
    take(step, index, key) {
      if (assigned.has(step)) return assigned.get(step)![index];
      const found = [...free].findLast((task) => task.key === key);
      return found !== undefined && free.delete(found) ? found : undefined;
    },
  };
}
