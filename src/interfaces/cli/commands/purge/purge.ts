// `muster purge`: deletes finished work, and says what it kept and why.

import { digits } from '../../../../base/wording.js';
import type { PurgeReport } from '../../../../core/ports/retention/contract.js';
import { purgeAs } from '../../../operations/purge.js';
import { type Output, pairs } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';

const WHY: Record<keyof PurgeReport['kept'], string> = {
  unfinished: 'runs, workflows, votes, threads or sessions that have not finished',
  needed: 'finished runs or votes that unfinished or newer work may still read',
  replayable: 'finished runs that a dead letter needs for its replay',
  queued: 'runs with a task that ended in a queue. It would run if it were deleted before an agent drops its message',
  dead_letters:
    "dead letters, with their inputs and histories. Delete them with 'muster dlq discard', then purge again",
};

/** Other workflows are counted among the tasks. */
const NAMES: Readonly<Record<string, string>> = { tasks: 'tasks and workflows', workflows: 'workflows without a task' };

export async function purge(output: Output, _: Args, options: Options): Promise<void> {
  const given = { before: text(options, 'before')!, dry_run: options.dryRun === true };
  return withClient(async (client) => {
    const report = await purgeAs(cliCaller(client), given, {
      onWait: (ms) =>
        output.note(`Waiting ${Math.ceil(ms / 1000)} s, until the latest work is old enough to be deleted.`),
      onProgress: ({ deleted }) =>
        output.progress(`purge: ${digits(deleted.tasks)} tasks and ${digits(deleted.events)} events so far`),
    });
    output.result(report, () => reportText(report));
  });
}

function reportText({ before, dry_run, deleted, kept }: PurgeReport): string[] {
  const reasons = (Object.keys(WHY) as (keyof typeof WHY)[]).filter((why) => kept[why] > 0);
  return [
    `${dry_run ? 'Would delete' : 'Deleted'} what finished before ${before}:`,
    ...pairs(Object.entries(deleted).map(([what, count]): [string, string] => [NAMES[what] ?? what, digits(count)])),
    ...(reasons.length === 0 ? [] : ['', dry_run ? 'Would keep:' : 'Kept:']),
    ...pairs(reasons.map((why): [string, string] => [digits(kept[why]), WHY[why]])),
  ];
}
