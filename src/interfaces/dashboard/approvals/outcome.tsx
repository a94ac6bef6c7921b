// What became of a decision. The code that asked checks the data of an approval, so only its record can say "approved".
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { taskRequests } from '../../../modules/views/details/requests.js';
import type { Execution } from '../../../modules/views/executions/contract.js';
import { useLoad } from '../load.js';
import { at } from '../router.js';
import type { Request } from './answer.js';

export interface Decided {
  /** Of the item in the inbox. */
  readonly name: string;
  readonly request: Request;
  readonly isApproved: boolean;
}

export function Outcome({ name, request, isApproved }: Decided) {
  if (isApproved && request.kind === 'question' && request.schema !== undefined)
    return <Acceptance name={name} task={request.task} question={request.key} />;
  return <>{`${isApproved ? 'Approved' : 'Refused'}: ${name}`}</>;
}

function Acceptance({ name, task, question }: Readonly<Record<'name' | 'task' | 'question', string>>) {
  const { data: details } = useLoad<TaskDetails>(taskRequests(task).details.path);
  const { data: execution } = useLoad<Execution>(`/api/v1/tasks/${encodeURIComponent(task)}/execution`);
  const open = details?.questions.find(({ key }) => key === question);
  const step = execution?.nodes.findLast(
    ({ id, kind, task: owner }) =>
      kind === 'approval' && owner === task && (id === `${task}#${question}` || id.endsWith(`:${question}`)),
  );
  if (open !== undefined)
    return (
      <span class="state dead">
        Not approved: <a href={at(['approvals'], { item: task })}>{name}</a> asks again. {open.rejected}
      </span>
    );
  return <>{step?.outcome === 'approved' ? `Approved: ${name}` : `Sent to ${name}, which has not accepted it yet.`}</>;
}
