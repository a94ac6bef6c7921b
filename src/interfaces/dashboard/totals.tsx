// The totals of the whole fleet, each with a link to its list.
import { sum } from '../../base/counts.js';
import type { Overview } from '../../modules/views/overview/contract.js';
import { waiting as approvals } from './approvals/count.js';
import { at } from './router.js';

/** It keeps its place until the overview has loaded, so that nothing moves under the pointer. */
export function Totals({ overview }: { readonly overview: Overview | undefined }) {
  const { capabilities = [], needs = [], more, agents } = overview ?? {};
  const shown = (number: number, isMore = false): string => number.toLocaleString('en') + (isMore ? '+' : '');
  const all = { tenant: undefined };
  const tasksIn = (state: string): string => at(['work'], { ...all, list: 'tasks', state });
  const isQueueLonger = capabilities.some((each) => each.waiting_is_more);
  const causes = needs.filter(({ kind }) => kind === 'failures');
  const totals = [
    ['Queued tasks', shown(sum(capabilities.map((each) => each.waiting)), isQueueLonger), tasksIn('queued')],
    ['Running tasks', shown(sum(capabilities.map((each) => each.busy))), tasksIn('running')],
    ['Approvals waiting', shown(approvals.value ?? 0), at(['approvals'], all)],
    [
      'Dead letters to repair',
      shown(sum(causes.map((each) => each.count ?? 0)), more?.failures !== undefined),
      at(['failures'], all),
    ],
    ['Agents online', shown(agents?.online ?? 0), at(['fleet'], all)],
  ];
  return (
    <ul class="totals" aria-label="Totals">
      {totals.map(([label, value, href]) => (
        <li key={label}>
          <a href={href}>
            <span class="soft">{label}</span> <b>{overview === undefined ? '…' : value}</b>
          </a>
        </li>
      ))}
    </ul>
  );
}
