// A selected step of a workflow, graph or handler: its outcome, its conversation, and what its code wrote.

import { decisionText } from '../../../core/workflows/histories/decision-text.js';
import { modelResultOf, parseAiStep, toolResultOf } from '../../../integrations/ai/history/model-steps.js';
import type { StepDetails, TaskDetails } from '../../../modules/views/details/contract.js';
import { stepRequest } from '../../../modules/views/details/requests.js';
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { stepName } from '../../../modules/views/executions/step-names.js';
import { ApprovalForms } from '../approvals/form.js';
import { formatTime, WithData } from '../components.js';
import { statusOf } from '../execution/status.js';
import { isMark } from '../execution/tree.js';
import type { Mark } from '../format.js';
import { useLoad } from '../load.js';
import { Actions, Commands, useRewindOffers } from './actions.js';
import type { Context } from './context.js';
import { Conversation, ModelFacts } from './conversation.js';
import { Fact, Trace } from './facts.js';
import { ErrorBox, Failure } from './failure.js';
import { Figures, Heading } from './heading.js';
import { isEnded, stepOffers } from './offers.js';
import { Logs, Output } from './output.js';
import { Value } from './value.js';

interface Props {
  /** Of the task whose handler ran the step. */
  readonly details: TaskDetails;
  readonly context: Context;
  readonly reload: () => void;
}

export function StepView({ details, context, reload }: Props) {
  const { task, workflow, questions, trace } = details;
  const { node } = context;
  const loaded = useLoad<StepDetails>(node.step === undefined ? undefined : stepRequest(task.id, node.step).path);
  const { step, conversation = [] } = loaded.data ?? {};
  // The name of a node may be shortened, and the history has a prefix for the steps of a plain handler.
  const stored = node.id.slice(task.id.length + 1);
  const name = stored.startsWith('#') ? (stepName({ kind: 'step', name: stored }) ?? node.name) : stored;
  const isWaiting = node.state === 'suspended' && node.unread === undefined;
  const asked = isWaiting && node.kind === 'approval' ? questions : [];
  // The key of a graph's question is not its name.
  const own = asked.filter(({ key }) => key === name);
  const requests = (own.length > 0 ? own : asked).map((question) => ({ task: task.id, ...question }));
  const offers = [...stepOffers(details, context, name), ...useRewindOffers(context)];
  const turn = conversation.find((each) => each.step === node.step);
  const until = isWaiting ? workflow?.doing.find((each) => each.name === name)?.until : undefined;
  return (
    <>
      <Heading name={node.name} state={stateOf(node)} context={context} />
      <Figures context={context} attempts={node.attempts?.toString()} />
      <Failure error={step?.error ?? node.error} cause={context.cause} />
      {node.retried !== undefined && <ErrorBox error={node.retried.error} title="The last attempt that was retried" />}
      {node.undone && (
        <p class="explained">The workflow no longer uses this step: it was undone, repeated or restored.</p>
      )}
      <ApprovalForms requests={requests} onDecided={reload} />
      <Actions task={task.id} offers={offers} reload={reload} />
      <WithData of={loaded}>{(found) => <Outcome {...found} name={name} />}</WithData>
      {conversation.length > 0 && <Conversation task={task.id} turns={conversation} />}
      {turn === undefined && <Output task={task} step={name} />}
      <Logs id={task.id} isEnded={isEnded(task)} step={name} hasWaited />
      <dl class="facts">
        {turn !== undefined && <ModelFacts turn={turn} />}
        <Fact name="Until">{until && formatTime(until)}</Fact>
        <Fact name="Ended">{step && formatTime(step.at)}</Fact>
        <Fact name="Agent">{step?.agent}</Fact>
        <Trace trace={trace} />
      </dl>
      <Commands
        show={workflow && step ? `muster workflow step ${task.id} ${step.number}` : `muster task why ${task.id}`}
        requests={requests}
        offers={offers}
      />
    </>
  );
}

function stateOf(node: ExecutionNode): readonly [Mark, string] {
  return isMark(node) && !node.undone ? ['done', node.kind === 'checkpoint' ? node.kind : ''] : statusOf(node);
}

function Outcome({ name, step, conversation, by_label: label }: StepDetails & { readonly name: string }) {
  if (step === undefined || modelResultOf(name, step.output) !== undefined) return null;
  const { kind, question, decision, output, output_blob, state } = step;
  const tool = toolResultOf(name, output);
  // A tool that failed has no record of its input, but the model's answer has.
  const calls = conversation?.at(-1)?.answer.filter((part) => part.type === 'tool');
  const asked = kind === 'step' ? calls?.[(parseAiStep(name)?.call ?? 0) - 1]?.input : undefined;
  return (
    <>
      <Value label="Question" value={question} />
      <Value label="Decision" value={decision && decisionText({ ...decision, by: label ?? decision.by })} />
      <Value label="Data" value={decision?.data} />
      <Value label="Input" value={tool?.input ?? asked} />
      {decision === undefined && (
        <Value label="Result" value={tool === undefined ? output : tool.output} blob={output_blob} />
      )}
      <Value label="Resulting state" value={state} />
    </>
  );
}
