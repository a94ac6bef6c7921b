// The list of executions: the tasks, runs and workflows that no handler submitted.
import type { ListedExecution } from '../../../modules/views/search/contract.js';
import { EXECUTION_STATES } from '../../../modules/views/search/rules.js';
import { Ago, Elapsed, Table } from '../components.js';
import { at } from '../router.js';
import { currentTenant, ofTenant } from '../scope/scope.js';
import { NameCell, StateCell } from './cells.js';
import { CAPABILITY, type Field, FilterBar, LABEL, SINCE } from './filter-bar.js';
import { inList, type View } from './filters.js';
import { Results } from './results.js';
import { costOf, progressOf, stateOfExecution } from './rows.js';
import { show, urlOf } from './view.js';

const FIELDS: readonly Field[] = [
  { name: 'text', label: 'Text', hint: 'Name, id, label value or error' },
  { name: 'state', label: 'State', options: EXECUTION_STATES },
  SINCE,
  CAPABILITY,
  LABEL,
];

export function Executions({ view }: { readonly view: View }) {
  return (
    <>
      <FilterBar fields={FIELDS} filters={view.filters} onChange={(filters) => show({ ...view, filters })} />
      <Results<ListedExecution>
        path="/api/v1/executions"
        filters={view.filters}
        urlOf={(cursor) => urlOf(view, cursor)}
        none={<None view={view} />}
      >
        {(items) => (
          <Table
            label="Executions"
            wide={[3, 5, 6]}
            head={[
              'Name',
              'State',
              'Progress',
              'Labels',
              ['Cost', 'right'],
              ['Elapsed', 'right'],
              ['Submitted', 'right'],
            ]}
          >
            {items.map((execution) => (
              <Row key={execution.id} execution={execution} view={view} />
            ))}
          </Table>
        )}
      </Results>
    </>
  );
}

const None = ({ view }: { readonly view: View }) =>
  view.filters.length === 0 ? (
    <p>
      Nothing has been submitted yet{ofTenant()}. <a href={at(['submit'])}>Submit a task</a>
    </p>
  ) : (
    <p>
      No execution matches{ofTenant()}. Inputs are not searched.{' '}
      <a href={urlOf(inList('tasks', view))}>Search steps and subtasks too</a>
    </p>
  );

const MAX_LABELS = 3;

function Row({ execution, view }: { readonly execution: ListedExecution; readonly view: View }) {
  const { id, name, error, cost, tenant, submitted_at: from, finished_at: to } = execution;
  const labels = Object.entries(execution.labels).map((label) => label.join('='));
  const withLabel = (label: string): string => {
    const others = view.filters.filter(([filter, value]) => filter !== 'label' || value !== label);
    return urlOf({ ...view, filters: [...others, ['label', label]] });
  };
  return (
    <tr>
      <NameCell
        id={id}
        name={name}
        sourceId={execution.source_id}
        summary={execution.summary}
        error={error}
        warning={execution.tool_error}
      />
      <StateCell state={stateOfExecution(execution)} />
      <td class="soft">{progressOf(execution)}</td>
      <td class="labels">
        {tenant !== undefined && currentTenant() === undefined && (
          <a class="chip" href={urlOf({ ...view, filters: [...view.filters, ['tenant', tenant]] })}>
            tenant: {tenant}
          </a>
        )}
        {labels.slice(0, MAX_LABELS).map((label) => (
          <a key={label} class="chip" href={withLabel(label)} title={label}>
            {label}
          </a>
        ))}
        {labels.length > MAX_LABELS && <span class="soft">+{labels.length - MAX_LABELS}</span>}
      </td>
      <td class="right">{costOf(cost)}</td>
      <td class="right">
        <Elapsed from={from} to={to} />
      </td>
      <td class="right soft">
        <Ago at={from} />
      </td>
    </tr>
  );
}
