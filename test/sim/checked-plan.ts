// A plan with checks of its own, beside those of the simulator.

import type { Violation } from '../../src/interfaces/testing/simulation/check.js';
import type { History } from '../../src/interfaces/testing/simulation/history.js';
import {
  type SimulationPlan,
  type SimulationReport,
  simulate,
  type Tampering,
} from '../../src/interfaces/testing/simulation/simulate.js';

/** It collects observations, so simulate it only once. */
export interface CheckedPlan extends SimulationPlan, Pick<Tampering, 'watch'> {
  check?(history: History): Violation[];
}

export async function simulateAndCheck(plan: CheckedPlan, tampering?: Tampering): Promise<SimulationReport> {
  const report = await simulate(plan, { ...tampering, ...(plan.watch && { watch: plan.watch }) });
  return { ...report, violations: [...report.violations, ...(plan.check?.(report.history) ?? [])] };
}

export const brokenRules = async (plan: CheckedPlan, tampering?: Tampering): Promise<string[]> =>
  (await simulateAndCheck(plan, tampering)).violations.map(({ rule }) => rule);
