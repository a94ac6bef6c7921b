// Runs the CostStore contract tests in memory.
import { MemoryBudgetStore } from '../../../../src/core/queue/budgets/memory-store.js';
import { testCostStore } from './store.suite.js';

testCostStore(async () => {
  const budgets = new MemoryBudgetStore();
  return { budgets, costs: budgets.costs, close: async () => undefined };
});
