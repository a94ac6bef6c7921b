// `muster task tree`: draws the tree that a task or run belongs to.
import { pendingTasksOf } from '../../../../modules/database/outbox/state.js';
import { showTaskTree } from '../../../operations/task-trees.js';
import { readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';
import { treeText } from './tree-text.js';

export async function taskTree(output: Output, [word]: Args, options: Options): Promise<void> {
  const id = readTaskId(word ?? '');
  const given = { task_id: id, all: options.all === true || output.json };
  const tree = await withStores((stores) =>
    pendingTasksOf(stores).orRelayed(id, () => showTaskTree.run(stores, given)),
  );
  output.redactedResult(tree, (shown) => treeText(shown, id));
}
