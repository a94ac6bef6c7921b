// `muster task cancel|move|run-now` with filters. On Ctrl-C, they stop after the current batch and print a report.
import { InvalidInput } from '../../../../base/errors/errors.js';
import type { RepairReport } from '../../../../modules/backlog/contract.js';
import { reportLines } from '../../../../modules/backlog/text.js';
import { cancelTasks, moveTasks, runTasksNow } from '../../../operations/backlog.js';
import { checked, type Operation, perform } from '../../../operations/operation.js';
import { requireYes } from '../../input/ask.js';
import { readCount } from '../../input/option-values.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, progressBar } from '../../output/output.js';
import { progressOf } from '../../output/progress.js';
import { type Action, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { listenForInterrupt } from '../../runtime/end-signals.js';
import { hasFilter, readSelection } from './selection.js';
import { cancelById } from './task.js';

const MAX_COUNT = 10_000_000;

export const taskCancel: Action = async (output, [id], options) => {
  // An id needs no confirmation, so --yes alone changes nothing about it.
  const isConfirmedRepair = options.yes !== undefined && options.run === true;
  const isRepair =
    hasFilter(options) || isConfirmedRepair || (options.dryRun ?? options.limit ?? options.reason) !== undefined;
  if (id !== undefined && !isRepair) return cancelById(output, id, options);
  if (options.tree === true)
    throw InvalidInput('--tree', 'it takes an id and no other option; to filter within a tree, use --root ID');
  if ((id !== undefined) !== (options.run === true))
    throw InvalidInput('The id', 'give it alone, or as --run ID beside filters, --dry-run, --limit or --reason');
  return repair(output, cancelTasks, { ...options, run: id }, 'cancelled');
};

export const taskMove: Action = (output, _, options) => repair(output, moveTasks, options, `moved to '${options.to}'`);

export const taskRunNow: Action = (output, _, options) => repair(output, runTasksNow, options, 'made due');

async function repair<In>(
  output: Output,
  operation: Operation<In, RepairReport>,
  options: Options,
  done: string,
): Promise<number> {
  if (!hasFilter(options))
    throw InvalidInput('The selection', 'it is empty; give a filter such as --capability, or --all');
  const isDryRun = options.dryRun === true;
  const mustAsk = !isDryRun && options.yes !== true;
  if (mustAsk && process.stdin.isTTY !== true)
    throw InvalidInput('The command', 'it may change many tasks; confirm it with --yes, or preview it with --dry-run');
  const to = text(options, 'to');
  const request = {
    limit: optional(options, 'limit', (typed, flag) => readCount(typed, flag, MAX_COUNT)),
    reason: options.reason,
    ...(to !== undefined && { to }),
  };
  const interruption = listenForInterrupt();
  const progress = progressOf(output);
  return withClient(async (client) => {
    const select = { ...readSelection(options)(await client.instance.ports.schedules.now()), all: options.all };
    const run = (dry_run: boolean): Promise<RepairReport> => {
      const onProgress = (at: number, of: number) => progress(() => progressBar(at, of, dry_run ? 'checked' : done));
      const caller = { ...cliCaller(client), signal: interruption.signal, onProgress };
      return perform(operation, caller, checked(operation, { ...request, select, dry_run }, 'The command'));
    };
    let report = await run(isDryRun || mustAsk);
    if (to !== undefined) await warnIfNoAgent(output, client, [to]);
    if (mustAsk && report.changed > 0 && !interruption.isRequested) {
      for (const line of reportLines(report, done)) output.note(line);
      await requireYes('Continue?', 'changed');
      // The confirmation does not cover tasks that were submitted while the question was open.
      select.until = report.until;
      report = await run(false);
    }
    output.redactedResult(report, (shown) => reportLines(shown, done));
    if (report.left > 0 || interruption.isRequested) output.note(`To keep the cutoff, add --until ${report.until}`);
    if (interruption.isRequested) return EXITS.interrupted.code;
    if (isDryRun) return EXITS.ok.code;
    if ((report.unstored ?? report.unrouted) !== undefined) return EXITS.failed.code;
    return (report.refused > 0 ? EXITS.conflict : EXITS.ok).code;
  });
}
