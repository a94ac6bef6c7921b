// The list of workflows with their current steps, including nested workflows and those that a program runs itself.
import type { WorkflowState } from '../../../core/workflows/histories/contract.js';
import { currentStep } from '../../../integrations/ai/history/model-steps.js';
import { Ago, Elapsed, Table } from '../components.js';
import { nameOf, stateOf } from '../workflow.js';
import { NameCell, StateCell } from './cells.js';
import { type Field, FilterBar } from './filter-bar.js';
import type { View } from './filters.js';
import { Results } from './results.js';
import { show, urlOf } from './view.js';

const STATUSES: readonly WorkflowState['status'][] = ['running', 'paused', 'completed', 'failed'];
const FIELDS: readonly Field[] = [
  { name: 'type', label: 'Type' },
  { name: 'status', label: 'State', options: STATUSES },
];

export function Workflows({ view }: { readonly view: View }) {
  return (
    <>
      <FilterBar fields={FIELDS} filters={view.filters} onChange={(filters) => show({ ...view, filters })} />
      <Results<WorkflowState>
        path="/api/v1/workflows"
        filters={view.filters}
        urlOf={(cursor) => urlOf(view, cursor)}
        none={<p>No workflow matches.</p>}
      >
        {(items) => (
          <Table label="Workflows" wide={[3, 4]} head={['Workflow', 'State', 'Step', 'Agents', ['Started', 'right']]}>
            {items.map((workflow) => (
              <Row key={workflow.workflow_id} workflow={workflow} />
            ))}
          </Table>
        )}
      </Results>
    </>
  );
}

function Row({ workflow }: { readonly workflow: WorkflowState }) {
  const { workflow_id: id, doing, agents, started_at: from } = workflow;
  return (
    <tr>
      <NameCell id={id} name={nameOf(workflow)} />
      <StateCell state={stateOf(workflow)} />
      <td>
        {currentStep(workflow)}
        {doing[0] !== undefined && (
          <span class="soft">
            {' '}
            for <Elapsed from={doing[0].since} />
          </span>
        )}
      </td>
      <td class="mono">{agents.join(', ')}</td>
      <td class="right soft">
        <Ago at={from} />
      </td>
    </tr>
  );
}
