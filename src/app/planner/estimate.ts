// Estimates the cost of a plan from the recorded costs of each capability's latest tasks.

import { mapValues } from '../../base/objects.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { addAmounts } from '../../core/policies/costs/rules.js';
import { findTasks } from '../../core/tasks/views/list.js';
import type { Client } from '../client/client.js';
import type { Estimate, PlanSteps } from './contract.js';

const SAMPLES = 5;

/** `done`: the steps that cost nothing, because their work is finished. */
export async function estimateCost(client: Client, steps: PlanSteps, done: readonly string[]): Promise<Estimate> {
  const means = new Map<string, Amounts | undefined>();
  const unknown: string[] = [];
  let cost: Amounts = {};
  for (const [name, { task, each }] of Object.entries(steps)) {
    if (done.includes(name)) continue;
    if (!means.has(task)) means.set(task, await meanCost(client, task));
    const mean = means.get(task);
    if (mean === undefined || (each !== undefined && Object.keys(mean).length > 0)) unknown.push(name);
    else cost = addAmounts(cost, mean);
  }
  const rounded = Object.entries(cost).map(([unit, amount]) => [unit, Number(amount.toPrecision(3))]);
  return { cost: Object.fromEntries(rounded), unknown };
}

/** Includes the descendants of each task, which is where a workflow spends. undefined: no task has completed. */
async function meanCost(client: Client, capability: string): Promise<Amounts | undefined> {
  // Not client.tasks(), which would mark the plan as untrusted if a sample is. Only their costs are used.
  const tasks = await findTasks(client.instance.ports.tasks, { capability, states: ['completed'], limit: SAMPLES });
  // Reading a tree is expensive, and the latest tasks often share one.
  const trees = await Promise.all([...new Set(tasks.map(({ root, run }) => root ?? run))].map((id) => client.tree(id)));
  const nodes = trees.flatMap((tree) => tree?.nodes.filter(({ id }) => tasks.some((task) => task.id === id)) ?? []);
  if (nodes.length === 0) return undefined;
  const sum = nodes.reduce<Amounts>((total, { subtree }) => addAmounts(total, subtree.cost), {});
  return mapValues(sum, (amount) => amount / nodes.length);
}
