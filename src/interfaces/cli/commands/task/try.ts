// `muster task try ID FILE`: runs a stored task on local code. This process only reads the installation, and has closed
// its connections before the code is loaded.
import type { StoreReader } from '../../../../app/stores.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { list } from '../../../../base/wording.js';
import { TaskNotFound } from '../../../../core/queue/task/errors.js';
import { isPassed } from '../../../../core/queue/task/rules/states.js';
import type { Task, TaskMessage, TaskOutcome } from '../../../../core/tasks/contract.js';
import type { TaskCopy } from '../../../../integrations/changes/sandbox.js';
import type { TriedTask } from '../../../../integrations/changes/try-task.js';
import { errorPairs } from '../../output/error-lines.js';
import { logFormatter } from '../../output/log-lines.js';
import { type Output, paint, pairs, printable } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStores } from '../../runtime/connections.js';
import { findFile } from '../agent/find-file.js';
import { runJob } from '../workflow/run-job.js';
import { idMeantBy } from './task.js';

export async function taskTry(output: Output, [word = '', file = '']: Args, options: Options): Promise<number> {
  const path = findFile(file);
  const copy = await withStores(async (stores) => copyOf(stores, await idMeantBy(output, stores, word, options)));
  const approves = options.approve === true;
  const tried = path.endsWith('.py')
    ? await (await import('../workflow/python-check.js')).tryPythonFile(path, copy, {
        approves,
        python: text(options, 'python'),
      })
    : await runJob({ kind: 'try', file: path, copy, approves }, () => undefined);
  const { code } = tried.status === 'completed' || tried.status === 'skipped' ? EXITS.ok : EXITS.failed;
  process.exitCode = code;
  output.redactedResult(tried, triedText);
  return code;
}

async function copyOf(stores: StoreReader, named: string): Promise<TaskCopy> {
  const id = (await stores.tasks.survivorOf(named)) ?? named;
  const found = await stores.tasks.find(id);
  if (found === undefined) {
    const [first] = await stores.tasks.list({ run: id, limit: 1 });
    if (first === undefined) throw TaskNotFound(id);
    throw InvalidInput(`The id '${id}'`, `it names a run. Specify one of its tasks, such as '${first.id}'`);
  }
  const { capability, parameters, priority, labels, tenant, untrusted, constraints } = await stores.values.load(found);
  const timeout = constraints?.timeout;
  const message = { capability, parameters, priority, labels, tenant, untrusted, constraints: { timeout } };
  return { id, message: message as TaskMessage, dependencies: await outcomesOf(stores, found) };
}

/** Those of all its dependencies, with their large results. */
async function outcomesOf({ tasks, values }: StoreReader, { id, after }: Task): Promise<Record<string, TaskOutcome>> {
  const outcomes = new Map(Object.entries(await tasks.dependencies(id)));
  const { results_of = [] } = JSON.parse((await tasks.body(id)) ?? '{}') as Partial<TaskMessage>;
  for (const { key, task } of results_of) {
    const { status, result, result_blob } = (await tasks.find(task)) ?? {};
    if (status === 'completed')
      outcomes.set(key, { id: task, status, attempt: 1, output: result, output_blob: result_blob });
  }
  for (const { task, on_failure } of after) {
    const outcome = outcomes.get(task);
    if (outcome !== undefined && on_failure !== 'continue' && !isPassed(outcome)) throw wouldNotRun(id, task, outcome);
  }
  const keys = [...after.map(({ task }) => task), ...results_of.map(({ key }) => key)];
  const missing = keys.filter((key) => !outcomes.has(key)).map((key) => `'${key}'`);
  if (missing.length > 0)
    throw InvalidInput(
      `The task '${id}'`,
      `it depends on ${list(missing)}, whose outcome is not stored. Try it once its dependencies have ended, or run 'muster task why ${id}'`,
    );
  for (const [key, outcome] of outcomes) outcomes.set(key, await values.load(outcome));
  return Object.fromEntries(outcomes);
}

/** The code of a trial has real side effects, so it must not overtake a dependency. */
function wouldNotRun(id: string, key: string, { id: dependency, status, reason }: TaskOutcome): Error {
  const cause = reason === 'skipped' ? 'was skipped' : `is ${status}${reason ? ` (${reason})` : ''}`;
  const next =
    status === 'dead'
      ? `Replay, skip or complete that task first; 'muster task why ${dependency}' explains its failure`
      : 'To run its handler on results of your choice, use world.try() in a test';
  return InvalidInput(`The task '${id}'`, `it would not run, because its dependency '${key}' ${cause}. ${next}`);
}

function triedText({ id, capability, status, result, error, why, warnings, logs }: TriedTask): string[] {
  const color = status === 'failed' ? paint.red : status === 'waiting' ? paint.yellow : paint.green;
  const next =
    'pass --approve for an approval, export the handler of a subtask from the file, or test it in a ManualWorld';
  return [
    ...logs.map(logFormatter(false)),
    ...pairs([
      ['task', `${paint.bold(id)} (${capability})`],
      ['trial', `${color(status)}; the stored task is unchanged`],
      ['result', result === undefined ? undefined : JSON.stringify(result)],
      ['why', why],
      ...errorPairs(error),
      ...warnings.map((warning) => ['warning', warning] as const),
      ['next', status === 'waiting' ? next : undefined],
    ]),
    ...(error?.stack === undefined ? [] : ['', paint.dim(printable(error.stack))]),
  ];
}
