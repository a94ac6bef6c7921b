// `muster runs`: lists runs, newest first.
import { InvalidInput } from '../../../../base/errors/errors.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { labelsText, readLabels } from '../../../../core/queue/task/labels.js';
import { type Run, run } from '../../../../core/tasks/contract.js';
import type { ListedRun } from '../../../../modules/views/tasks/contract.js';
import { readPaths } from '../../../../modules/views/tree/paths.js';
import { listStoredRuns } from '../../../operations/runs.js';
import { quote, readCount, readTenant } from '../../input/option-values.js';
import { namedTable, type Output, painted } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';
import { collectPages } from '../../runtime/pages.js';

const STATES: readonly string[] = run.shape.status.options;

export async function runs(output: Output, _words: Args, options: Options): Promise<void> {
  const states = options.status as string[] | undefined;
  const wrong = states?.find((state) => !STATES.includes(state));
  if (wrong !== undefined)
    throw InvalidInput('--status', `${quote(wrong)} is not a run status; use one of ${STATES.join(', ')}`);
  const label = options.label as string[] | undefined;
  // An invalid label is reported even if Redis is unavailable.
  readLabels(label);
  const filter = {
    status: states as Run['status'][] | undefined,
    label,
    tenant: readTenant(text(options, 'tenant')),
    source_id: text(options, 'sourceId'),
    alone: options.alone !== false,
    limit: readCount(text(options, 'limit') ?? '50', '--limit', 1000),
  };
  return withStores(async (stores) => {
    const { items } = await collectPages(filter.limit, (at) => listStoredRuns.run(stores, { ...filter, ...at }));
    const ids = output.json ? [] : items.map(({ id }) => id);
    const [paths, tasks] = await Promise.all([readPaths(stores.tasks, ids), stores.tasks.findTreeTasks(ids)]);
    // A task that others have joined, such as a workflow with compensation, is no longer listed as standalone.
    const capabilities = new Map(tasks.map(({ id, capability }) => [id, capability]));
    output.result({ items }, () =>
      items.length === 0
        ? 'No runs found.'
        : namedTable(
            ['run', 'status', 'tasks', 'failed', 'duration', 'submitted', 'capability and labels'],
            items.map((listed) => row({ capability: capabilities.get(listed.id), ...listed })),
            items.map(({ id }) => paths.get(id)),
          ),
    );
  });
}

function row(listed: ListedRun): string[] {
  const { id, status, total, done, failed, duration_ms, submitted_at, name, capability, labels, replaced_by } = listed;
  const about = [name ?? capability, labelsText(labels), replaced_by && `(replaced by ${replaced_by})`]
    .filter(Boolean)
    .join(' ');
  const tasks = done === total ? String(total) : `${done} of ${total}`;
  const repairs = listed.repairs === undefined ? '' : ` (${count(listed.repairs, 'repair')})`;
  return [id, painted(status) + repairs, tasks, String(failed), formatDuration(duration_ms), submitted_at, about];
}
