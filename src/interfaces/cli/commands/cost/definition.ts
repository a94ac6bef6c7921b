// Defines the command `muster cost`.
import { type Command, collect } from '../../program/command.js';

export function registerCost(program: Command): void {
  program
    .command('cost')
    .description('show reported usage by task, step, capability, model, label or day')
    .option('--by <grouping>', 'task (needs --root), step, capability (default), model, tenant, day, or label:<name>')
    .option('--root <id>', 'only the tree of this task or run')
    .option('-l, --label <label>', 'only tasks with this label: name=value, or name; may be repeated', collect)
    .option('--tenant <name>', 'only tasks of this tenant')
    .option('--from <day>', 'the first day in UTC: 2026-01-31, or a duration before now (default: the last 30 days)')
    .option('--to <day>', 'the last day in UTC (default: today)')
    .option('--limit <count>', 'the maximum number of groups (default: 100)')
    .runs(() => import('./cost.js'), 'cost');
}
