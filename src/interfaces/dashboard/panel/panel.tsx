// The panel beside an execution: everything about the selected task or step.
import { useMemo } from 'preact/hooks';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { taskRequests } from '../../../modules/views/details/requests.js';
import type { Execution, ExecutionNode } from '../../../modules/views/executions/contract.js';
import { WithData } from '../components.js';
import { useLoad } from '../load.js';
import { contextOf } from './context.js';
import './panel.css';
import { StepView } from './step.js';
import { TaskView } from './task.js';

interface PanelProps {
  /** The selected task, or the task whose handler ran the selected step. */
  readonly task: string;
  /** The source of times, costs, ancestors and the cause of a failure. undefined if the user may not read it. */
  readonly execution: Execution | undefined;
  /** undefined for a task that the execution omits. */
  readonly node: ExecutionNode | undefined;
}

export function Panel({ task, execution, node }: PanelProps) {
  const details = useLoad<TaskDetails>(taskRequests(task).details.path);
  const context = useMemo(() => node && execution && contextOf(execution, node), [execution, node]);
  return (
    <aside class="panel selection" aria-label="Selected task">
      <WithData of={details}>
        {(found) =>
          context?.node.task === undefined ? (
            <TaskView key={task} details={found} context={context} reload={details.reload} />
          ) : (
            <StepView key={context.node.id} details={found} context={context} reload={details.reload} />
          )
        }
      </WithData>
    </aside>
  );
}
