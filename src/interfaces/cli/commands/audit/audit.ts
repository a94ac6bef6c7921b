// `muster audit`: checks Redis and RabbitMQ for lost or duplicated tasks. --repair fixes what is safe to fix.

import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { currentActor } from '../../../../core/journal/actor.js';
import { TaskNotFound } from '../../../../core/queue/task/errors.js';
import { TASK_STATES } from '../../../../core/tasks/contract.js';
import { countsByName } from '../../../../core/tasks/rules/state-names.js';
import { RULES } from '../../../../modules/views/audit/rules/invariants.js';
import {
  type AuditFinding,
  type AuditProgress,
  type AuditReport,
  audit as look,
  repair as mend,
} from '../../../../modules/views/audit/run.js';
import { readTaskId } from '../../input/option-values.js';
import { type Output, paint, pairs } from '../../output/output.js';
import { type Args, type Options, optional } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';

const STEPS = {
  tasks: 'checked',
  letters: 'dead letters checked:',
  queues: 'queues counted:',
  repair: 'repairing:',
} as const;
/** Progress is updated every this many tasks. */
const PROGRESS_TASKS = 2000;

export async function audit(output: Output, _: Args, options: Options): Promise<number> {
  const run = optional(options, 'run', readTaskId)?.split('.')[0];
  const repair = options.repair === true;
  return withClient(async ({ instance }) => {
    if (run !== undefined && (await instance.ports.tasks.findRun(run)) === undefined) throw TaskNotFound(run);
    const how = { onProgress: progressOf(output), run };
    const report = await (repair ? mend(instance, currentActor(instance.config), how) : look(instance, how));
    output.result(report, () => reportText(report, repair));
    return (report.conserved ? EXITS.ok : EXITS.failed).code;
  });
}

function progressOf(output: Output): (progress: AuditProgress) => void {
  let shown = -PROGRESS_TASKS;
  return ({ step, looked, suspects }) => {
    if (step === 'tasks' && looked < shown + PROGRESS_TASKS) return;
    shown = looked;
    const what = STEPS[step];
    const again = suspects === 0 ? '' : `, ${suspects} to check again`;
    output.progress(`audit: ${what} ${looked.toLocaleString('en-US')}${again}`);
  };
}

function reportText(report: AuditReport, repair: boolean): string[] {
  const { states, tasks, runs, queues, letters, indexing, unsettled, drift, findings } = report;
  const counted = countsByName(
    TASK_STATES.flatMap((state) => (states[state] === undefined ? [] : [[state, states[state]] as const])),
  ).map(([name, sum]): [string, string] => [name, sum.toLocaleString('en-US')]);
  const places = `${count(tasks, 'task')}, ${count(runs, 'multi-task run')}, ${count(letters, 'dead letter')} and ${count(queues, 'queue')}`;
  const under = indexing === 0 ? '' : `; ${notIndexedText(indexing)}`;
  const moving = `${unsettled === 0 ? '' : `; ${count(unsettled, 'run')} kept changing and could not be checked`}${under}`;
  const lines = [...pairs(counted), ...(counted.length > 0 ? [''] : []), ...findings.flatMap(findingText)];
  if (report.miscounted !== undefined)
    lines.push(
      `The counts of waiting work were wrong for ${count(report.miscounted, 'task')}. ${repair ? 'They are corrected.' : "A manager corrects them, as does '--repair'."}`,
    );
  if (drift > findings.length) lines.push(`... and ${drift - findings.length} more`);
  if (drift === 0 && indexing > 0)
    return [
      ...lines,
      `${paint.yellow('incomplete')}: no drift in ${places}, but ${notIndexedText(indexing)}. Next: run the audit again when a manager has indexed them`,
    ];
  if (drift === 0)
    return [
      ...lines,
      `${paint.green('conserved')}: ${places} checked in ${formatDuration(report.duration_ms)}, drift 0${moving}`,
    ];
  const repairable = findings.filter((finding) => finding.repair !== undefined).length;
  const mended = findings.filter((finding) => finding.mended === true).length;
  const next = repair
    ? `${mended} repaired${mended === drift ? ", none left. Next: 'muster audit' confirms it with exit code 0" : ''}`
    : repairable > 0
      ? `'muster audit --repair' fixes ${repairable} of them`
      : 'none of it can be repaired safely';
  return [...lines, `${paint.red('drift')} ${drift} in ${places}: ${next}${moving}`];
}

const notIndexedText = (letters: number): string =>
  `${count(letters, 'dead letter')} ${letters === 1 ? 'is' : 'are'} not indexed yet, and not checked`;

function findingText({ subject, rule, what, harm, mended, repair, next }: AuditFinding): string[] {
  const mark = mended === true ? paint.green('repaired') : harm === 'loss' ? paint.red(harm) : paint.yellow(harm);
  const rest =
    next !== undefined
      ? [`    next: ${next}`]
      : mended === false
        ? [`    not repaired: run the audit again, and inspect ${repair?.do === 'recount' ? 'the run' : 'the task'}`]
        : [];
  return [`${mark} ${subject}: ${what} (${rule}: ${RULES[rule].invariant.toLowerCase()})`, ...rest];
}
