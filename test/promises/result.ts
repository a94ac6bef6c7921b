// Runs a plan, and sorts its violations into known faults, what is not promised, and failures of the suite.
import { type DisturbanceName, TARGETED } from './disturbances.js';
import type { Evidence } from './judges/evidence.js';
import { judge, type Violation } from './judges/verdict.js';
import { type Cells, covers, KNOWN_FAULTS, NOT_PROMISED } from './known-faults.js';
import { type Plan, parsePlan, planText } from './plan.js';
import { TARGET } from './timeline.js';
import { Trial } from './trial.js';

export interface Result {
  readonly plan: Plan;
  readonly evidence: Evidence;
  readonly struck: readonly DisturbanceName[];
  /** `faults`: the known faults that can explain the violation. */
  readonly violations: readonly (Violation & { readonly faults: readonly string[] })[];
  /** Empty if the trial ended as known-faults.ts expects. */
  readonly failures: readonly string[];
}

export const witnesses = (): Plan[] =>
  [...new Set(Object.values(KNOWN_FAULTS).flatMap(({ witness, isRace }) => (isRace ? [] : witness)))].map(parsePlan);

export function classify(
  plan: Plan,
  struck: readonly DisturbanceName[],
  found: readonly Violation[],
  known = KNOWN_FAULTS,
) {
  function explains(cells: Cells, { symptom, detail, customer = TARGET }: Violation): boolean {
    const suffered = struck.filter((name) => customer === TARGET || !TARGETED.includes(name));
    return (
      covers(cells, plan.way, suffered) && cells.symptoms.includes(symptom) && (cells.detail?.test(detail) ?? true)
    );
  }
  const names = Object.keys(known);
  const violations = found
    .filter((violation) => !NOT_PROMISED.some((cells) => explains(cells, violation)))
    .map((violation) => ({
      ...violation,
      faults: names.filter((name) => explains(known[name]!, violation)),
    }));
  const fixed = names.filter((name) => {
    const { witness, symptoms, isRace } = known[name]!;
    if (isRace) return false;
    return (
      planText(parsePlan(witness)) === planText(plan) && !violations.some(({ symptom }) => symptom === symptoms[0])
    );
  });
  const failures = [
    ...violations.filter(({ faults }) => faults.length === 0).map(({ symptom, detail }) => `${symptom} (${detail})`),
    ...fixed.map((name) => `The known fault '${name}' did not occur. If it is fixed, remove it from known-faults.ts.`),
  ];
  return { violations, failures };
}

export async function runPlan(plan: Plan): Promise<Result> {
  const trial = new Trial(plan);
  const verdict = await trial.run().then(
    () => classify(plan, [...trial.struck], judge(trial.evidence)),
    (error) => ({ violations: [], failures: [`The trial could not be carried out: ${error.stack}`] }),
  );
  return { plan, evidence: trial.evidence, struck: [...trial.struck], ...verdict };
}
