// The rules of requests that began under version 1 of `plan-and-run`. A request repeats its decisions whenever it
// resumes, and they must not change.
import { holds } from '../../../modules/automation/patterns/template.js';
import { TRUTH } from '../../../modules/automation/patterns/truth.js';
import type { PlanSteps } from '../contract.js';
import type { Rules } from '../execute.js';
import { type Done, type Reuse, workKey } from '../reuse.js';
import { type Ends, inputsOf, resultOf, scopeOf, stepsReadBy } from '../step.js';

export const VERSION_1: Rules = {
  isSkipped: ({ when }, ends) => when !== undefined && !holds(when, scopeOf(ends), TRUTH),
  reuse,
  reuseAdvice:
    "To use a completed step's result, include the step unchanged: a task with the same capability and input as a completed one never runs again, and returns the earlier result.",
};

/** Every task with the capability and input of a completed one returns its result. */
function reuse(steps: PlanSteps, earlier: readonly Done[]): Reuse {
  const byKey = new Map(earlier.map((task) => [task.key, task]));
  const ends: Ends = new Map();
  const isKnown = (value: unknown): boolean => stepsReadBy(value).every((name) => ends.has(name));
  const done = new Set<string>();
  // `after` may name a later step, so one pass is not enough.
  for (let before = -1; before < done.size;) {
    before = done.size;
    for (const [name, step] of Object.entries(steps)) {
      const inputs = isKnown([step.each, step.input]) ? inputsOf(step, scopeOf(ends)) : [];
      const tasks = typeof inputs === 'string' ? [] : inputs.map((input) => byKey.get(workKey(step.task, input)));
      if (tasks.length === 0 || tasks.includes(undefined)) continue;
      done.add(name);
      const results = tasks.map((task) => task!.result);
      if (isKnown(step.when) && !VERSION_1.isSkipped(step, ends))
        ends.set(name, { status: 'reused', result: resultOf(step, results) });
    }
  }
  return {
    done: Object.keys(steps).filter((name) => done.has(name)),
    repeated: [],
    problems: [],
    take: (_step, _index, key) => byKey.get(key),
  };
}
