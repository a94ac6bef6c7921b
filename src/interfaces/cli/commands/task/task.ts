// `muster task list|ready|show|why|cancel|priority`: inspects and changes tasks and runs.

import type { StoreReader } from '../../../../app/stores.js';
import { describeError } from '../../../../base/errors/describe.js';
import { propertyOf } from '../../../../base/errors/record.js';
import { inBatches } from '../../../../base/in-batches.js';
import { TASK_ID_PATTERN } from '../../../../base/names.js';
import { redactPayload } from '../../../../base/telemetry/redact.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, shorten } from '../../../../base/wording.js';
import { logsOfFailure } from '../../../../core/data/output/logs/read.js';
import { blobText, MAX_SHOWN_BYTES } from '../../../../core/data/values/rules.js';
import { costText } from '../../../../core/policies/costs/report.js';
import type { Refusal } from '../../../../core/queue/dead-letters/store.js';
import { findOwner } from '../../../../core/queue/submit/tenant-keys.js';
import { TaskNotFound } from '../../../../core/queue/task/errors.js';
import { labelsText } from '../../../../core/queue/task/labels.js';
import { FIXED_OUTCOME } from '../../../../core/queue/task/rules/reserved-keys.js';
import { chainText } from '../../../../core/queue/task/untrusted/rules.js';
import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { PastAttempt, Task } from '../../../../core/tasks/contract.js';
import { findRefusal, refusedOutcome, taskErased } from '../../../../core/tasks/refusals.js';
import {
  attemptColumn,
  attemptsBegun,
  countedAttempt,
  deathsOf,
  repairsOf,
} from '../../../../core/tasks/rules/attempt-count.js';
import { errorLine } from '../../../../core/tasks/rules/error-line.js';
import { countsByName, stateNameOf } from '../../../../core/tasks/rules/state-names.js';
import { findBySourceId, matchesText, resolveSourceId } from '../../../../core/tasks/source-id.js';
import { findTasks } from '../../../../core/tasks/views/list.js';
import { MAX_READY } from '../../../../core/tasks/views/ready.js';
import { approvalReason } from '../../../../modules/automation/autonomy/risk/rules.js';
import { pendingTasksOf } from '../../../../modules/database/outbox/state.js';
import type { ShownTask } from '../../../../modules/views/tasks/contract.js';
import { renderWaterfall } from '../../../../modules/views/tasks/rules/waterfall.js';
import { MAX_ROWS } from '../../../../modules/views/tasks/waterfall.js';
import { tasksWithPaths, withPaths } from '../../../../modules/views/tree/paths.js';
import { explain } from '../../../../modules/views/why/read.js';
import { msSince, type Why } from '../../../../modules/views/why/rules/snapshot.js';
import { filterOf } from '../../../operations/backlog.js';
import { perform } from '../../../operations/operation.js';
import { cancelRun, showRun, showRunSummary, showWaterfall } from '../../../operations/runs.js';
import { cancelTask, getReadyTasks, isRun, setTaskPriority, showTask } from '../../../operations/tasks.js';
import { readCount, readTaskId, readTenant } from '../../input/option-values.js';
import { reportCancelled } from '../../output/cancelled.js';
import { errorPairs } from '../../output/error-lines.js';
import { lastLinesText } from '../../output/log-lines.js';
import { columns, namedTable, type Output, paint, painted, pairs, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient, withStores } from '../../runtime/connections.js';
import { runText, short } from '../run/run.js';
import { readSelection } from './selection.js';

const MAX_TRACE_ROWS = 200;
const WHOLE_TASKS_AT_ONCE = 4;

export async function taskList(output: Output, _words: Args, options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', 10_000);
  const selectionAt = readSelection(options);
  return withStores(async ({ tasks, now }) => {
    const nowMs = await now();
    const filter = filterOf(selectionAt(nowMs));
    const matching = await findTasks(tasks, { ...filter, outline: true, limit: limit + 1 });
    const found = await tasksWithPaths(tasks, matching.slice(0, limit), filter.tenant);
    if (output.json) await output.redactedList(wholeTasks(tasks, found));
    else
      output.redactedResult(found, (shown) =>
        found.length === 0
          ? 'No tasks found.'
          : namedTable(
              ['task', 'capability', 'priority', 'state', 'attempt', 'age', 'agent'],
              found.map((task) => row(task, nowMs)),
              shown.map(({ path, source_id }) => path ?? source_id),
            ),
      );
    if (matching.length > limit) output.note('More tasks match. Raise --limit, or add a filter.');
  });
}

/** A few at a time, since the parsed parameters of all may not fit into memory. Omits those deleted meanwhile. */
async function* wholeTasks(tasks: StoreReader['tasks'], outlines: readonly Task[]): AsyncGenerator<Task> {
  for (const some of inBatches(outlines, WHOLE_TASKS_AT_ONCE))
    for (const [i, task] of (await Promise.all(some.map(({ id }) => tasks.find(id)))).entries())
      if (task !== undefined) yield { ...task, path: some[i]!.path };
}

export async function taskReady(output: Output, _words: Args, options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', MAX_READY);
  return withStores(async (stores) => {
    const { items: found } = await getReadyTasks.run(stores, { limit, label: options.label as string[] | undefined });
    output.redactedResult(await withPaths(stores.tasks, found, ({ id }) => id), (shown) =>
      found.length === 0
        ? 'No tasks are ready.'
        : namedTable(
            ['task', 'capability', 'priority', 'where'],
            found.map(({ id, capability, priority, dispatched }) => [
              id,
              capability,
              priority,
              dispatched ? 'queued' : 'awaiting dispatch',
            ]),
            shown.map(({ path }) => path),
          ),
    );
  });
}

function row(task: Task, nowMs: number): string[] {
  const age = formatDuration(msSince(task.submitted_at, nowMs));
  return [
    task.id,
    task.capability,
    task.priority,
    painted(stateNameOf(task)),
    attemptColumn(task),
    age,
    task.agent ?? '',
  ];
}

/** The id of a task or run always means that work. Any other word may be a source id. Rejects with ID_AMBIGUOUS. */
export async function idMeantBy(
  output: Output,
  { tasks }: StoreReader,
  word: string,
  options: Options,
): Promise<string> {
  const tenant = readTenant(text(options, 'tenant'));
  const own = TASK_ID_PATTERN.test(word) ? await findOwner(tasks, word) : undefined;
  if (own !== undefined && own.tenant === (tenant ?? own.tenant)) {
    const others = (await findBySourceId(tasks, word, { tenant })).filter(({ id }) => id !== word);
    if (others.length > 0) output.note(`This is also the source id of ${matchesText(others)}.`);
    return word;
  }
  const id = await resolveSourceId(tasks, word, { tenant });
  if (id === undefined && (own !== undefined || !TASK_ID_PATTERN.test(word))) throw TaskNotFound(word);
  return id ?? word;
}

export async function taskShow(output: Output, [word]: Args, options: Options): Promise<void> {
  return withStores(async (stores) => {
    const named = await idMeantBy(output, stores, word ?? '', options);
    await pendingTasksOf(stores).awaitAll([named]);
    const id = (await stores.tasks.survivorOf(named)) ?? named;
    if (options.trace === true) return trace(output, stores, id);
    if (options.summary === true) return summary(output, stores, id);
    try {
      const found = await showTask.run(stores, { task_id: id, max_bytes: output.json ? undefined : MAX_SHOWN_BYTES });
      output.redactedResult(found as ShownTask, taskText);
      return;
    } catch (error) {
      // The id may be that of a run.
      if (propertyOf(error, 'code') !== 'TASK_NOT_FOUND') throw error;
    }
    if ((await stores.tasks.findRun(id)) === undefined) {
      const refusal = await findRefusal(stores.letters, id);
      if (refusal !== undefined) return showRefusal(output, id, refusal);
      if (await stores.tasks.wasErased(id)) throw taskErased(id);
      if ((await stores.tasks.waitlists()).size > 0)
        output.note(`A cap may keep this task in RabbitMQ. To check, run 'muster task cancel --id ${id} --dry-run'.`);
    }
    const run = await showRun.run(stores, { run_id: id });
    const tasks = await stores.tasks.list({ run: id, limit: run.total });
    output.redactedResult({ run, tasks: tasks.map(short) }, (shown) =>
      runText(shown.run, redactPayload(tasks) as Task[]),
    );
  });
}

function showRefusal(output: Output, id: string, refusal: Refusal): void {
  output.redactedResult(refusedOutcome(id, refusal), ({ error }) =>
    pairs([
      ['task', paint.bold(id)],
      ['state', `${painted('dead')}: its message was refused, and no task is stored`],
      ...errorPairs(error!),
      ['dead letter', refusal.letter],
      ['next', `muster dlq show ${refusal.letter}`],
    ]),
  );
}

async function summary(output: Output, stores: StoreReader, id: string): Promise<void> {
  const found = await showRunSummary.run(stores, { run_id: id.split('.', 1)[0]! });
  const countsOf = (states: object): string =>
    countsByName(Object.entries(states))
      .map(([state, count]) => `${count} ${state}`)
      .join(', ');
  output.result(found, () => [
    `run ${found.run.id}  ${countsOf(found.states)}`,
    ...table(
      ['capability', 'tasks', 'states'],
      found.capabilities.map(({ capability, tasks, states }) => [capability, String(tasks), countsOf(states)]),
    ),
  ]);
}

async function trace(output: Output, stores: StoreReader, id: string): Promise<void> {
  const { next: _, ...view } = await showWaterfall.run(stores, { run_id: id.split('.', 1)[0]!, limit: MAX_ROWS });
  output.result(view, () => renderWaterfall(view, { width: columns(), maxRows: MAX_TRACE_ROWS }));
}

/** Such as '3.2 s on ann-x1y2z3, HANDLER_FAILED: no such branch'. */
function attemptText({ agent, started_at: started, ended_at: ended, error }: PastAttempt): string {
  const ran = started === undefined ? '' : `${formatDuration(Date.parse(ended) - Date.parse(started))} `;
  return `${ran}on ${agent}, ${errorLine(describeError(error))}`;
}

/** Such as 'by a rule: its risk of 0.2 is below 0.3, the threshold of the rule for deploy; succeeded'. */
function approvalText({ approval, outcome, reason, ...one }: GivenApproval): string {
  const what = approval === undefined ? '' : `'${approval}' `;
  return `${what}by a rule: ${approvalReason(one)}; ${outcome}${reason === undefined ? '' : `: ${shorten(reason)}`}`;
}

/** Such as '2 of 3, 1 failed'. Only the attempts since the last replay count towards the limit. */
function attemptCountText(task: Task): string {
  const { max_attempts: max, failed_attempts: failed, lost_attempts: lost } = task;
  const [all, counted] = [attemptsBegun(task), countedAttempt(task)];
  const others = lost === 0 || all === counted ? '' : `; ${lost} more lost with their agent, which do not count`;
  const current = `${counted} of ${max}, ${failed} failed${others}`;
  if (repairsOf(task) > 0)
    return `${all} in all, with ${count(deathsOf(task), 'death')}; since the last repair ${current}`;
  return all > counted + lost ? `${all} in all; towards its limit ${current}` : current;
}

function taskText(task: ShownTask): string[] {
  const json = (value: unknown): string | undefined => (value === undefined ? undefined : JSON.stringify(value));
  const progress =
    task.progress === undefined
      ? undefined
      : `${Math.round(task.progress.fraction * 100)} % ${task.progress.note ?? ''}`;
  const supplied = task.fixed_outcome;
  return pairs([
    ['task', paint.bold(task.id)],
    ['name', task.path],
    ['source id', task.source_id],
    ['capability', task.capability],
    ['moved from', task.moved_from?.join(', ')],
    ['priority', `${task.priority}${task.submitted_priority ? ` (submitted as ${task.submitted_priority})` : ''}`],
    ['state', painted(stateNameOf(task))],
    ['reason', task.reason],
    ['retired by', task.retired_by],
    ['attempt', attemptCountText(task)],
    ['schedule', task.schedule === undefined ? undefined : `${task.schedule.name}, for ${task.schedule.at}`],
    [
      'limit',
      task.limits
        ?.map((key) => (Object.hasOwn(task.weights ?? {}, key) ? `${key}=${task.weights![key]}` : key))
        .join(', '),
    ],
    ['untrusted', task.untrusted && `from ${chainText(task.untrusted)}`],
    ['tenant', task.tenant],
    ['order key', task.order_key],
    ['merged submissions', task.merged?.toString()],
    ['risk', task.risk === undefined ? undefined : String(task.risk)],
    ...(task.approved_by_rules ?? []).map((one): [string, string] => ['approved', approvalText(one)]),
    ['labels', labelsText(task.labels) || undefined],
    ['parent', task.parent && `${task.parent}${task.detached ? ' (detached)' : ''}`],
    ['root', task.root],
    ['assigned to', task.assigned_to],
    ['requires', task.requires?.join(', ')],
    ['release', task.pinned ? `${task.release} (pinned)` : task.release],
    ['agent', task.agent],
    ['waiting for', task.waiting_for.filter((target) => target !== FIXED_OUTCOME).join(', ') || undefined],
    ['then', supplied && `${supplied.status}, without running`],
    ['after', task.after.length === 0 ? undefined : task.after.map((edge) => edge.task).join(', ')],
    ['progress', progress],
    ['warnings', task.warnings?.join('; ')],
    ['cost', task.cost && costText(task.cost)],
    ['submitted', task.submitted_at],
    ['ready', task.ready_at],
    ['started', task.started_at],
    ['finished', task.finished_at],
    ['due', task.due_at],
    ['deadline', task.deadline_at],
    ['expiration', task.expiration_ms === undefined ? undefined : formatDuration(task.expiration_ms)],
    ['must start by', task.expires_at],
    ['trace', task.traceparent?.split('-')[1]],
    ['input', task.parameters_blob ? `${blobText(task.parameters_blob)}; --json prints it` : json(task.parameters)],
    ['result', task.result_blob ? `${blobText(task.result_blob)}; --json prints it` : json(task.result)],
    ['supplied result', supplied?.result_blob ? blobText(supplied.result_blob) : json(supplied?.result)],
    ...errorPairs(task.error),
    ...task.attempts.map((attempt): [string, string] => [
      `attempt ${attempt.number ?? attempt.attempt}`,
      attemptText(attempt),
    ]),
    ['history', repairsOf(task) > 0 ? `muster history ${task.id}` : undefined],
  ]);
}

export async function cancelById(output: Output, word: string, options: Options): Promise<number> {
  const id = readTaskId(word);
  return withClient(async (client) => {
    const isWholeRun = await isRun(client, id);
    if (options.run === true || isWholeRun) {
      const run = id.split('.', 1)[0]!;
      const answer = await perform(cancelRun, cliCaller(client), { run_id: run });
      const others = answer.descendants === undefined ? '' : `, and ${count(answer.descendants, 'descendant')}`;
      output.result(answer, () => `${answer.cancelled} tasks of run ${run} cancelled${others}`);
      return EXITS.ok.code;
    }
    try {
      return reportCancelled(
        output,
        await perform(cancelTask, cliCaller(client), { task_id: id }),
        options.tree === true,
      );
    } catch (error) {
      const isUnknown = propertyOf(error, 'code') === 'TASK_NOT_FOUND';
      if (isUnknown && (await client.instance.ports.tasks.waitlists()).size > 0)
        output.note(
          `A cap may keep this task in RabbitMQ. To cancel it there, run 'muster task cancel --id ${id} --yes'.`,
        );
      throw error;
    }
  });
}

export const taskPriority = performs(setTaskPriority, ({ output, answer }) =>
  output.result(answer, () => `${answer.id} is ${answer.priority}; it was ${answer.previous}`),
);

export async function taskWhy(output: Output, [word]: Args, options: Options): Promise<number> {
  return withStores(async (stores) => {
    const id = await idMeantBy(output, stores, word ?? '', options);
    const answer: Why = await explain(stores, id);
    const subject = [answer.path, answer.id === id ? undefined : answer.id].filter((part) => part !== undefined);
    const { logs } = await logsOfFailure(stores, answer.id);
    output.result({ ...answer, logs }, () => [
      subject.length === 0 ? answer.sentence : `${subject.join(', ')}: ${answer.sentence}`,
      ...lastLinesText(logs),
    ]);
    return answer.reason === 'unknown_id' ? EXITS.notFound.code : EXITS.ok.code;
  });
}
