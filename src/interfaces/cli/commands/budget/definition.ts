// Defines the commands `muster budget ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerBudgets(program: Command): void {
  const budget = program.command('budget').description('show and raise the budgets of task trees');
  budget
    .command('raise')
    .argument('<root>', 'the root, or any task or run of its tree')
    .argument('<unit=amount...>', 'the new totals, such as usd=20')
    .option('--replay', 'also replay the tasks that died because the budget was spent')
    .runs(() => import('./budget.js'), 'budgetRaise');
}
