// The report of a repair in sentences. Pure functions, because the dashboard uses them too.
import { count } from '../../base/wording.js';
import { countsByName } from '../../core/tasks/rules/state-names.js';
import type { RepairReport } from './contract.js';

const MAX_NAMED = 3;

/** `done`: what happens to a task, such as 'cancelled'. */
export function reportLines(report: RepairReport, done: string): string[] {
  const { dry_run, selected, changed, dependents = 0, skipped, refused, refusals, left } = report;
  const states = countsByName(Object.entries(report.states)).map(([state, tasks]) => `${tasks} ${state}`);
  const outcome = dry_run ? `would be ${done}` : done;
  const summary = `${count(changed, 'task')} ${outcome}${changed > 0 ? ` (${states.join(', ')})` : ''}.`;
  const lines = [selected === 0 ? `No task that could be ${done} matches.` : summary];
  if (dependents > 0) lines.push(`${count(dependents, 'dependent')} ${outcome} too.`);
  if (skipped > 0) lines.push(`${count(skipped, 'task')} needed no change.`);
  if (refused > 0) lines.push(`${count(refused, 'task')} refused:`);
  for (const reason of new Set(refusals.map(({ code }) => code))) {
    const alike = refusals.filter(({ code }) => code === reason);
    for (const { task, why } of alike.slice(0, MAX_NAMED)) lines.push(`  ${task}: ${why}.`);
    if (alike.length > MAX_NAMED) lines.push('  Others have the same reason.');
  }
  if (left > 0) lines.push(`${count(left, 'task')} left. Repeat this for the rest.`);
  if (report.unstored !== undefined)
    lines.push(
      `This has not reached about ${count(report.unstored, 'published task')} in RabbitMQ, which may match. Repeat this, and check 'muster status' if they remain.`,
    );
  if (report.unrouted !== undefined)
    lines.push(
      `RabbitMQ holds ${count(report.unrouted, 'message')} without a queue, and this has missed any that other programs published. Start a manager, and repeat this.`,
    );
  for (const name of report.schedules)
    lines.push(`The schedule '${name}' will submit more. To stop it: muster schedule pause ${name}`);
  return lines;
}
