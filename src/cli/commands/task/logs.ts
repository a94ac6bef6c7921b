// `muster task logs`: prints the log lines of a task or tree.
import { logLevel } from '../../../features/output/logs/contract.js';
import { isRun } from '../../../operations/tasks.js';
import { readAs, readTaskId } from '../../input/option-values.js';
import { logFormatter } from '../../output/log-lines.js';
import type { Output } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';

export async function taskLogs(
  output: Output,
  [word]: readonly (string | undefined)[],
  options: Options,
): Promise<number> {
  const id = readTaskId(word ?? '');
  const level = readAs(logLevel, text(options, 'level') ?? 'debug', '--level');
  return withClient(async (client) => {
    const tree = options.tree === true || (await isRun(client, id));
    const format = logFormatter(tree);
    let isEmpty = true;
    const lines = client.logs(id, { tree, level, follow: options.follow === true, after: text(options, 'after') });
    for await (const line of lines) {
      output.item(line, () => format(line));
      isEmpty = false;
    }
    if (isEmpty && !output.json) output.note(`No log lines.${tree ? '' : ' Add --tree to include descendants.'}`);
    return EXITS.ok.code;
  });
}
