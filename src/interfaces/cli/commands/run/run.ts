// `muster run`: submits a run from a file. With --wait it shows progress, then the outcome of each task.

import type { Client } from '../../../../app/client/client.js';
import { describeError } from '../../../../base/errors/describe.js';
import { compact } from '../../../../base/objects.js';
import { count } from '../../../../base/wording.js';
import type { Run, Task } from '../../../../core/tasks/contract.js';
import { isSkipped } from '../../../../core/tasks/contract.js';
import { attemptsBegun } from '../../../../core/tasks/rules/attempt-count.js';
import { stateNameOf } from '../../../../core/tasks/rules/state-names.js';
import { readDuration } from '../../input/option-values.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, painted, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStartingClient } from '../../runtime/starting.js';
import { repeatEvery, withTimeout } from '../../runtime/wait-for-result.js';
import { readRunFile } from './run-file.js';

const PROGRESS_MS = 500;
/** --json prints all tasks. */
const MAX_ROWS = 50;

export async function run(output: Output, [file]: Args, options: Options): Promise<number> {
  const { content: spec, notes } = readRunFile(file ?? '-');
  for (const note of notes) output.note(note);
  if ('pattern' in spec) return (await import('../pattern/pattern.js')).startPattern(output, spec, {}, options);
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '1h', '--wait-timeout');
  return withStartingClient(options, async (client) => {
    const accepted = await client.run(spec);
    if (accepted.deduplicated) output.note(`Nothing was stored, since run ${accepted.id} has this unique key.`);
    await warnIfNoAgent(
      output,
      client,
      spec.tasks.map(({ capability }) => capability),
    );
    if (options.wait !== true) {
      output.result(accepted, () => accepted.id);
      return EXITS.ok.code;
    }
    output.note(`run ${accepted.id}: ${accepted.tasks.length} tasks submitted`);
    const stop = repeatEvery(client, PROGRESS_MS, async () => {
      const state = await client.runState(accepted.id);
      if (state !== undefined)
        output.progress(`${state.done} of ${state.total} tasks finished, ${state.failed} failed`);
    });
    const outcome = await withTimeout(client, timeoutMs, client.runOutcome(accepted.id));
    stop();
    await show(output, client, accepted.id, outcome === 'timeout');
    if (outcome === 'timeout') {
      output.note(
        `The run did not finish within --wait-timeout, and continues. 'muster task show ${accepted.id}' shows its progress.`,
      );
      return EXITS.timeout.code;
    }
    return outcome.status === 'completed' ? EXITS.ok.code : EXITS.failed.code;
  });
}

async function show(output: Output, client: Client, id: string, timedOut: boolean): Promise<void> {
  const state = await client.runState(id);
  const tasks = await client.tasks({ run: id, limit: state?.total ?? 1 });
  const results: Partial<Task>[] = [];
  if (output.json) for (const task of tasks) results.push(await client.instance.values.load(short(task)));
  output.result({ run: state, ...(timedOut ? { timed_out: true } : {}), tasks: results }, () => runText(state, tasks));
}

export function runText(state: Run | undefined, tasks: readonly Task[]): string[] {
  const head =
    state === undefined
      ? []
      : [
          `run ${state.id}  ${painted(state.status)}  ${state.done} of ${state.total} tasks finished, ${state.failed} failed${repairsText(state)}`,
          ...termsText(state),
          '',
        ];
  // Failed tasks come first.
  const ordered = [...tasks].sort((a, b) => rank(a) - rank(b));
  const rows = ordered
    .slice(0, MAX_ROWS)
    .map((task) => [
      task.key === '' ? task.id : task.key,
      task.capability,
      painted(stateNameOf(task)),
      String(attemptsBegun(task)),
      task.error === undefined ? (task.reason ?? '') : describeError(task.error).split('\n')[0]!.slice(0, 100),
    ]);
  const left = ordered.length - rows.length;
  return [
    ...head,
    ...table(['task', 'capability', 'state', 'attempt', 'reason'], rows),
    ...(left > 0 ? [`and ${left} more`] : []),
  ];
}

const repairsText = ({ repairs }: Run): string => (repairs === undefined ? '' : `, after ${count(repairs, 'repair')}`);

function termsText({ name, priority, deadline_at: deadline, replaced_by: successor }: Run): string[] {
  const terms = [name, priority, deadline && `deadline ${deadline}`, successor && `replaced by ${successor}`];
  const line = terms.filter((term) => term !== undefined).join('  ');
  return line === '' ? [] : [line];
}

function rank(task: Task): number {
  return task.status === 'dead' ? 0 : task.status === 'cancelled' && !isSkipped(task) ? 1 : 2;
}

export function short(task: Task): Partial<Task> {
  const { id, key, capability, status, reason, attempt, agent, error, result, result_blob } = task;
  const all = { id, key, capability, status, attempt, reason, agent, error, result, result_blob };
  return compact(all);
}
