// `muster search`: lists the executions that match, newest first.

import { amountsText } from '../../../../app/planner/text.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { labelsText } from '../../../../core/queue/task/labels.js';
import type { ListedExecution } from '../../../../modules/views/search/contract.js';
import { parseSearch } from '../../../../modules/views/search/rules.js';
import { checked } from '../../../operations/operation.js';
import { listExecutions } from '../../../operations/search.js';
import { readCount, readTenant } from '../../input/option-values.js';
import { type Output, painted, table } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';
import { collectPages } from '../../runtime/pages.js';

export async function search(output: Output, [terms]: readonly unknown[], options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', 200);
  const tenant = readTenant(text(options, 'tenant'));
  const given = { ...queryOf(terms as string[]), ...(tenant !== undefined && { tenant }) };
  const query = checked(listExecutions, given, 'The search');
  return withStores(async (stores) => {
    const { items } = await collectPages(limit, (at) => listExecutions.run(stores, { ...query, ...at }));
    const titles = ['id', 'name', 'state', 'duration', 'cost', 'submitted', 'labels', 'error'];
    output.result({ items }, () => (items.length === 0 ? 'No execution matches.' : table(titles, items.map(row))));
  });
}

/** The shell has removed the quotes, so a value with spaces is quoted again. */
function queryOf(terms: readonly string[]): Record<string, string | string[]> {
  const query: Record<string, string | string[]> = {};
  for (const [field, value] of parseSearch(terms.map((term) => term.replace(/\s+/g, '"$&"')).join(' ')))
    query[field] = query[field] === undefined ? value : [query[field], value].flat();
  return query;
}

function row({
  id,
  name,
  source_id,
  state,
  cost,
  labels,
  error,
  tool_error,
  submitted_at,
  finished_at,
}: ListedExecution): string[] {
  const took = finished_at === undefined ? '' : formatDuration(Date.parse(finished_at) - Date.parse(submitted_at));
  return [
    id,
    source_id === undefined ? name : `${name} ${source_id}`,
    painted(state),
    took,
    amountsText(cost),
    submitted_at,
    labelsText(labels),
    error ?? tool_error ?? '',
  ];
}
