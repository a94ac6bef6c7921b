// Sends a decision, and reports what became of it.

import type { EarlierDecision } from '../../../modules/views/approvals/contract.js';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { taskRequests } from '../../../modules/views/details/requests.js';
import type { Execution } from '../../../modules/views/executions/contract.js';
import { call, isUncertain, Problem } from '../api.js';
import { Action, formatTime } from '../components.js';
import { useLoad } from '../load.js';
import { report } from '../result.js';
import { at } from '../router.js';
import { type Answer, callOf, type Request, wordingOf } from './answer.js';
import { recount } from './count.js';

const MAX_QUOTED = 120;

interface Response {
  readonly approved?: boolean;
  readonly refused?: boolean;
  readonly earlier?: EarlierDecision;
}

/** Calls `onDecided` if the request now has this answer. The report outlasts the form, which a reload may remove. */
export async function decide(
  request: Request,
  answer: Answer,
  mayRepeat: () => boolean,
  onDecided: () => void,
): Promise<void> {
  const { path, body } = callOf(request, answer);
  const { text } = wordingOf(request);
  const quoted = text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED)}…` : text;
  const link = at(request.kind === 'action' ? ['sessions', request.session] : ['runs', request.task]);
  let response: Response;
  try {
    response = await call<Response>('POST', path, body);
  } catch (error) {
    if (!(error instanceof Problem && isUncertain(error.status))) throw error;
    const repeat = async (): Promise<void> => {
      if (!mayRepeat())
        throw new Error(
          'It was not sent, because other questions are shown now. Decided lists your decision if it has counted.',
        );
      await decide(request, answer, mayRepeat, onDecided);
    };
    const again = <Action label="Send it again" run={repeat} />;
    return report({
      text: (
        <>
          No confirmation of your decision on "{quoted}". {error.message} {again}
        </>
      ),
      link,
    });
  }
  const { approved, refused, earlier } = response;
  const isRepeated = earlier?.own === true && earlier.outcome === (answer.isApproved ? 'approved' : 'refused');
  if ((approved === false || refused === false) && !isRepeated) {
    const why = earlier
      ? `${earlier.by_label ?? earlier.by} ${earlier.outcome} it on ${formatTime(earlier.at)}`
      : 'the question has changed, has expired or was withdrawn';
    return report({ text: `Nothing was decided: ${why}.`, link });
  }
  const subject = earlier ? `${quoted} (by you, on ${formatTime(earlier.at)})` : quoted;
  if (answer.isApproved && request.kind === 'question' && request.schema !== undefined)
    report({ text: <Acceptance subject={subject} task={request.task} question={request.key} />, link });
  else report({ text: `${answer.isApproved ? 'Approved' : 'Refused'}: ${subject}`, link });
  recount();
  onDecided();
}

/**
 * Shows whether the code has accepted the data of the approval with the key `question`. That code checks the data, so only
 * its record can say "approved".
 */
function Acceptance({ subject, task, question }: Readonly<Record<'subject' | 'task' | 'question', string>>) {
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
