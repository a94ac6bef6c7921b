// What became of a decision. The code that asked checks the data of an approval, so only its record can say "approved".
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { taskRequests } from '../../../modules/views/details/requests.js';
import type { Execution } from '../../../modules/views/executions/contract.js';
import { useLoad } from '../load.js';

/** Whether the code has accepted the data of the approval with the key `question`. */
export function Acceptance({ subject, task, question }: Readonly<Record<'subject' | 'task' | 'question', string>>) {
  const { data: details } = useLoad<TaskDetails>(taskRequests(task).details.path);
  const { data: execution } = useLoad<Execution>(`/api/v1/tasks/${encodeURIComponent(task)}/execution`);
  const open = details?.questions.find(({ key }) => key === question);
  const step = execution?.nodes.findLast(
    ({ id, kind, task: owner }) =>
      kind === 'approval' && owner === task && (id === `${task}#${question}` || id.endsWith(`:${question}`)),
  );
  if (open?.rejected !== undefined)
    return <span class="state dead">Not approved, and asked again: {open.rejected}</span>;
  return <>{`${step?.outcome === 'approved' ? 'Approved' : 'Sent, but not yet accepted'}: ${subject}`}</>;
}
