// The remaining fields of a task, and the link to its trace.

import type { ComponentChildren } from 'preact';
import type { Budget } from '../../../core/policies/budgets/contract.js';
import { chainText } from '../../../core/queue/task/untrusted/rules.js';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { formatTime } from '../components.js';
import { costText } from '../format.js';
import { at } from '../router.js';

/** Renders nothing without a value. */
export const Fact = ({ name, children }: { readonly name: string; readonly children: ComponentChildren }) =>
  children ? (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  ) : null;

export const Trace = ({ trace }: Pick<TaskDetails, 'trace'>) => (
  <Fact name="Trace">
    {trace?.url === undefined ? (
      trace && <span class="mono id">{trace.id}</span>
    ) : (
      <a class="mono" href={trace.url} target="_blank" rel="noreferrer">
        {trace.id}
      </a>
    )}
  </Fact>
);

const budgetText = ({ limits, spent }: Budget): string =>
  Object.entries(limits)
    .map(([unit, limit]) => `${costText({ [unit]: spent[unit] ?? 0 })} spent of ${costText({ [unit]: limit })}`)
    .join(', ');

export function Facts({ details: { task, budget, trace } }: { readonly details: TaskDetails }) {
  const { id, capability, tenant, agent, priority, labels = {}, locks, submitted_at, finished_at } = task;
  const chips = Object.entries(labels).map(([name, value]) => (
    <a key={name} class="chip" href={at(['work'], { list: 'tasks', label: `${name}=${value}` })}>
      {name}: {value}
    </a>
  ));
  return (
    <dl class="facts">
      <Fact name="Capability">
        <a href={at(['work'], { capability })}>{capability}</a>
      </Fact>
      <Fact name="Tenant">{tenant && <a href={at(['work'], { tenant })}>{tenant}</a>}</Fact>
      <Fact name="Agent">{agent}</Fact>
      <Fact name="Priority">{priority}</Fact>
      <Fact name="Submitted">{formatTime(submitted_at)}</Fact>
      <Fact name="Must start by">{task.expires_at && formatTime(task.expires_at)}</Fact>
      <Fact name="Ended">{finished_at && formatTime(finished_at)}</Fact>
      <Fact name="Labels">{chips.length > 0 && chips}</Fact>
      <Fact name="Untrusted">{task.untrusted && `From ${chainText(task.untrusted)}`}</Fact>
      <Fact name="Locks">{locks?.join(', ')}</Fact>
      <Fact name="Budget">{budget && budgetText(budget)}</Fact>
      <Fact name="Id">
        <span class="mono id">{id}</span>
      </Fact>
      <Trace trace={trace} />
    </dl>
  );
}
