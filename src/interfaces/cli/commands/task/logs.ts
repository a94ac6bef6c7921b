// `muster task logs`: prints the log lines of a task or tree.
import { systemClock } from '../../../../base/time/clock.js';
import { logLevel } from '../../../../core/data/output/logs/contract.js';
import { readLogs } from '../../../../core/data/output/logs/read.js';
import { polledSource } from '../../../../core/data/output/polled.js';
import { pendingTasksOf } from '../../../../modules/database/outbox/state.js';
import { readAs, readTaskId } from '../../input/option-values.js';
import { logFormatter } from '../../output/log-lines.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';

export async function taskLogs(output: Output, [word]: Args, options: Options): Promise<void> {
  const id = readTaskId(word ?? '');
  const level = readAs(logLevel, text(options, 'level') ?? 'debug', '--level');
  return withStores(async (stores) => {
    // An id that is not a task's may be a run's.
    const tree = options.tree === true || (await stores.tasks.findTreeTasks([id])).length === 0;
    const format = logFormatter(tree);
    let isEmpty = true;
    const query = { tree, level, follow: options.follow === true, after: text(options, 'after') };
    for await (const line of readLogs(polledSource(stores, systemClock, pendingTasksOf(stores)), id, query)) {
      output.item(line, () => format(line));
      isEmpty = false;
    }
    if (isEmpty && !output.json) output.note(`No log lines.${tree ? '' : ' Add --tree to include descendants.'}`);
  });
}
