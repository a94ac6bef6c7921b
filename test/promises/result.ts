// Runs a plan, and keeps the violations of what is promised.
import { type DisturbanceName, TARGETED } from './disturbances.js';
import type { Evidence } from './judges/evidence.js';
import { judge, type Violation } from './judges/verdict.js';
import { type Cells, covers, NOT_PROMISED } from './not-promised.js';
import type { Plan } from './plan.js';
import { TARGET } from './timeline.js';
import { Trial } from './trial.js';

export interface Result {
  readonly plan: Plan;
  readonly evidence: Evidence;
  readonly struck: readonly DisturbanceName[];
  readonly violations: readonly Violation[];
  /** Empty if the trial has passed. */
  readonly failures: readonly string[];
}

export function classify(plan: Plan, struck: readonly DisturbanceName[], found: readonly Violation[]) {
  function explains(cells: Cells, { symptom, customer = TARGET }: Violation): boolean {
    const suffered = struck.filter((name) => customer === TARGET || !TARGETED.includes(name));
    return covers(cells, plan.way, suffered) && cells.symptoms.includes(symptom);
  }
  const violations = found.filter((violation) => !NOT_PROMISED.some((cells) => explains(cells, violation)));
  return { violations, failures: violations.map(({ symptom, detail }) => `${symptom} (${detail})`) };
}

export async function runPlan(plan: Plan): Promise<Result> {
  const trial = new Trial(plan);
  const verdict = await trial.run().then(
    () => classify(plan, [...trial.struck], judge(trial.evidence)),
    (error) => ({ violations: [], failures: [`The trial could not be carried out: ${error.stack}`] }),
  );
  return { plan, evidence: trial.evidence, struck: [...trial.struck], ...verdict };
}
