// Makes a failing plan as small as possible: fewer faults, then fewer operations, then smaller operations. Each smaller
// plan is simulated, and kept if it still fails in the same way (delta debugging).
import { type SimulationPlan, type SimulationReport, simulate, type Tampering } from './simulate.js';

export interface Shrunk {
  /** The smallest plan found that still fails. */
  readonly plan: SimulationPlan;
  /** The report of that plan. */
  readonly report: SimulationReport;
  /** How many simulations were run. */
  readonly tries: number;
}

/** Reduces a failing plan to a small one that fails in the same way. Runs at most `most` simulations. */
export async function shrink(plan: SimulationPlan, tampering: Tampering = {}, most = 400): Promise<Shrunk> {
  let report = await simulate(plan, tampering);
  const rules = new Set(report.violations.map(({ rule }) => rule));
  let tries = 1;
  let smallest = plan;
  const fails = async (candidate: SimulationPlan): Promise<boolean> => {
    if (tries >= most) return false;
    tries += 1;
    const tried = await simulate(candidate, tampering);
    if (!tried.violations.some(({ rule }) => rules.has(rule))) return false;
    smallest = candidate;
    report = tried;
    return true;
  };
  for (let before = -1; before !== size(smallest);) {
    before = size(smallest);
    await fewer(smallest.faults ?? [], (faults) => fails({ ...smallest, faults }));
    await fewer(smallest.operations, (operations) => fails({ ...smallest, operations }));
    await smaller(smallest, fails);
  }
  return { plan: smallest, report, tries };
}

function size({ faults = [], operations }: SimulationPlan): number {
  return faults.length + operations.reduce((sum, { text }) => sum + 1 + text.length / 1000, 0);
}

/** Removes halves of the list, then quarters, then single items, if the plan still fails without them. */
async function fewer<T>(items: readonly T[], fails: (items: readonly T[]) => Promise<boolean>): Promise<void> {
  let left = items;
  for (let chunk = Math.ceil(items.length / 2); chunk >= 1; chunk = chunk === 1 ? 0 : Math.ceil(chunk / 2)) {
    for (let from = 0; from < left.length;) {
      const rest = [...left.slice(0, from), ...left.slice(from + chunk)];
      if (await fails(rest)) left = rest;
      else from += chunk;
    }
  }
}

/** Replaces each operation by a smaller one, repeatedly, as long as the plan still fails. */
async function smaller(plan: SimulationPlan, fails: (plan: SimulationPlan) => Promise<boolean>): Promise<void> {
  const operations = [...plan.operations];
  for (let i = 0; i < operations.length; i++) {
    for (let again = true; again;) {
      again = false;
      for (const less of operations[i]!.smaller?.() ?? []) {
        const candidate = operations.with(i, less);
        if (!(await fails({ ...plan, operations: candidate }))) continue;
        operations[i] = less;
        again = true;
        break;
      }
    }
  }
}
