// A selected task: why it waits or failed, what can be done, its input and result, and what it wrote.

import type { Superseded } from '../../../core/queue/dead-letters/contract.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import type { Task } from '../../../core/tasks/contract.js';
import { attemptsBegun, countedAttempt, deathsOf, repairsOf } from '../../../core/tasks/rules/attempt-count.js';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { caller } from '../api.js';
import { ApprovalForms } from '../approvals/form.js';
import { Ago } from '../components.js';
import { count, markOfTask, patternOf, titleOf } from '../format.js';
import { at } from '../router.js';
import { SupersededNote } from '../superseded.js';
import { Actions, Commands, useRewindOffers } from './actions.js';
import { Artifacts } from './artifacts.js';
import type { Context } from './context.js';
import { Conversation } from './conversation.js';
import { Facts } from './facts.js';
import { Attempts, Failure } from './failure.js';
import { Figures, Heading } from './heading.js';
import { isEnded, taskOffers } from './offers.js';
import { Logs, Output } from './output.js';
import { Value } from './value.js';

interface Props {
  readonly details: TaskDetails;
  readonly context: Context | undefined;
  readonly reload: () => void;
}

export function TaskView({ details, context, reload }: Props) {
  const { task, workflow, questions, conversation, artifacts, threads } = details;
  const { id, error, attempts, progress } = task;
  const pattern = patternOf(task);
  const requests = questions.map((question) => ({ task: id, ...question }));
  const offers = [...taskOffers(details, context, caller.value?.scope), ...useRewindOffers(context)];
  const hasOwnName = context !== undefined && undoneBy(task.parameters) === undefined;
  const isPassedOn = context?.cause !== undefined && task.failed_attempts <= 1;
  const isOnlyAttempt = attempts.length === 1 && attempts[0]!.error.message === error?.message;
  return (
    <>
      <Heading
        name={hasOwnName ? context.node.name : titleOf(task)}
        state={markOfTask(task, questions.length > 0)}
        context={context}
      />
      <Figures context={context} attempts={isPassedOn ? undefined : attemptsText(task)} cost={task.cost} />
      <Failure error={task.status === 'cancelled' ? undefined : error} cause={context?.cause} />
      <Why details={details} isPassedOn={isPassedOn} />
      {task.warnings?.map((warning) => (
        <p key={warning} class="explained">
          <strong>Warning:</strong> {warning}
        </p>
      ))}
      {progress !== undefined && !isEnded(task) && (
        <p>
          <progress max="1" value={progress.fraction} aria-label="Progress" /> {progress.note}
        </p>
      )}
      <ApprovalForms requests={requests} onDecided={reload} />
      <Actions task={id} offers={offers} reload={reload} />
      {conversation !== undefined && <Conversation task={id} turns={conversation} />}
      <Value
        label="Input"
        value={pattern === undefined ? task.parameters : pattern.input}
        blob={task.parameters_blob}
      />
      <Value label="Result" value={task.result} blob={task.result_blob} />
      <Output task={task} />
      <Logs id={id} isEnded={isEnded(task)} hasWaited={task.suspensions !== undefined} />
      <Artifacts artifacts={artifacts} />
      {!isOnlyAttempt && <Attempts attempts={attempts} />}
      <Value label="State" value={workflow?.state} />
      <Value label="Pattern" value={pattern?.pattern} />
      {threads.map((thread) => (
        <Thread key={thread.id} {...thread} />
      ))}
      <Facts details={details} />
      <Commands
        show={`muster ${workflow === undefined ? 'task show' : 'workflow steps'} ${id}`}
        requests={requests}
        offers={offers}
      />
    </>
  );
}

/** Only the attempts since the last replay count towards the limit. */
function attemptsText(task: Task): string | undefined {
  const { failed_attempts: failed, lost_attempts: lost, max_attempts: max } = task;
  const counted = `${countedAttempt(task)} of ${max}${lost === 0 ? '' : `, ${lost} lost`}`;
  if (repairsOf(task) > 0) return `${attemptsBegun(task)} in all, with ${count(deathsOf(task), 'death')}`;
  return failed === 0 && lost === 0 ? undefined : counted;
}

/** The explanation, unless the figures, the error or a question already give it. */
function Why({ details, isPassedOn }: { readonly details: TaskDetails; readonly isPassedOn: boolean }) {
  const { task, why, questions } = details;
  if (task.retired_by !== undefined)
    return (
      <p class="explained">
        <a href={at(['runs', task.retired_by])}>Its workflow</a> retried this step with a new task.
      </p>
    );
  if (why.facts.superseded !== undefined) return <SupersededNote superseded={why.facts.superseded as Superseded} />;
  if (why.reason === 'completed' || questions.some(({ kind }) => kind !== 'start')) return null;
  if (isPassedOn && why.reason === 'not_retryable') return null;
  const short: Partial<Record<typeof why.reason, string>> = {
    not_retryable: 'This error is not retried.',
    attempts_exhausted: 'No attempts remain.',
  };
  return <p class="explained">{short[why.reason] ?? why.plain}</p>;
}

/** Messages that agents and people exchanged about the task, for example during a handoff. */
function Thread({ subject, messages }: TaskDetails['threads'][number]) {
  return (
    <div class="part">
      <h3>{subject}</h3>
      <ul class="plain">
        {messages.map(({ from, text, sent_at: at }, i) => (
          <li key={i}>
            <b>{from}</b> {text}{' '}
            <span class="soft">
              <Ago at={at} />
            </span>
          </li>
        ))}
      </ul>
    </div>
  );
}
