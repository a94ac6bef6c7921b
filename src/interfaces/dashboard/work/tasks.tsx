// The list of all tasks, including the steps of workflows and other subtasks.
import type { Task } from '../../../core/tasks/contract.js';
import { STATE_NAMES } from '../../../core/tasks/rules/state-names.js';
import { Ago, Elapsed, Table } from '../components.js';
import { markOf, titleOf } from '../format.js';
import { NameCell, StateCell } from './cells.js';
import { CAPABILITY, type Field, FilterBar, LABEL, SINCE } from './filter-bar.js';
import type { View } from './filters.js';
import { Repairs } from './repairs.js';
import { Results } from './results.js';
import { lastAttemptOf } from './rows.js';
import { show, urlOf } from './view.js';

const FIELDS: readonly Field[] = [
  { name: 'text', label: 'Text', hint: 'Step, capability, id, label value or error' },
  {
    name: 'state',
    label: 'State',
    options: Object.fromEntries(STATE_NAMES.map((name) => [name === 'failed' ? 'dead' : name, name])),
  },
  SINCE,
  CAPABILITY,
  LABEL,
  { name: 'agent', label: 'Agent' },
];

export function Tasks({ view }: { readonly view: View }) {
  return (
    <>
      <FilterBar fields={FIELDS} filters={view.filters} onChange={(filters) => show({ ...view, filters })}>
        {(apply) => view.filters.length > 0 && <Repairs filters={view.filters} apply={apply} />}
      </FilterBar>
      <Results<Task>
        path="/api/v1/tasks"
        filters={view.filters}
        urlOf={(cursor) => urlOf(view, cursor)}
        none={<p>No task matches.</p>}
      >
        {(items) => (
          <Table
            label="Tasks"
            wide={[3, 4, 5]}
            head={['Task', 'State', 'Capability', 'Agent', ['Last attempt', 'right'], ['Submitted', 'right']]}
          >
            {items.map((task) => (
              <Row key={task.id} task={task} />
            ))}
          </Table>
        )}
      </Results>
    </>
  );
}

function Row({ task }: { readonly task: Task }) {
  const { id, capability, status, waiting_for, agent, error, submitted_at } = task;
  const attempt = lastAttemptOf(task);
  return (
    <tr>
      <NameCell
        id={id}
        name={titleOf(task)}
        sourceId={task.source_id}
        error={status === 'completed' ? undefined : error?.message}
        warning={task.warnings?.at(-1) ?? task.tool_errors?.at(-1)}
      />
      <StateCell state={markOf(status, waiting_for)} />
      <td>{capability}</td>
      <td class="mono">{agent}</td>
      <td class="right">{attempt !== undefined && <Elapsed {...attempt} />}</td>
      <td class="right soft">
        <Ago at={submitted_at} />
      </td>
    </tr>
  );
}
