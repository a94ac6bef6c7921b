// `muster task tree`: draws the tree that a task or run belongs to.
import { TaskNotFound } from '../../../../core/queue/tasks/errors.js';
import { pendingTasksOf } from '../../../../modules/database/outbox/state.js';
import { readTaskTree } from '../../../../modules/views/tree/read.js';
import { readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import type { Options } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStores } from '../../runtime/connections.js';
import { treeText } from './tree-text.js';

export async function taskTree(
  output: Output,
  [word]: readonly (string | undefined)[],
  options: Options,
): Promise<number> {
  const id = readTaskId(word ?? '');
  const tree = await withStores((stores) =>
    pendingTasksOf(stores).orRelayed(id, () =>
      readTaskTree(stores, id, { fold: options.all !== true && !output.json }),
    ),
  );
  if (tree === undefined) throw TaskNotFound(id);
  output.redactedResult(tree, (shown) => treeText(shown, id));
  return EXITS.ok.code;
}
