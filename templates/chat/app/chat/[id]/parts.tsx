// Renders the parts of a message: text, tool calls with their sub-agents and approvals, and an early ending.
import { getToolName, isToolUIPart, type UIMessage } from 'ai';
import type { ChatApproval, ChatDelay, ChatEnding } from 'muster/chat/browser';
import { useState } from 'react';

export type Message = UIMessage<
  unknown,
  {
    approval: ChatApproval;
    delay: ChatDelay;
    ending: ChatEnding;
    omitted: { reason: string };
    agent: { toolCallId: string; parts: unknown[] };
  }
>;
type Part = Message['parts'][number];

interface Props {
  parts: Part[];
  onDecide: (approval: ChatApproval, isApproved: boolean) => Promise<void>;
}

const TOOLS: Record<string, string> = {
  lookUpOrder: 'Order lookup',
  refund: 'Refund',
  shipping: 'Shipping specialist',
  track: 'Parcel tracking',
};

const STATES: Record<string, string> = { 'output-available': 'done', 'output-error': 'failed' };
const UNAPPROVED: Record<string, string> = {
  waiting: 'needs approval',
  refused: 'declined',
  expired: 'not approved',
  withdrawn: 'not approved',
};

const DECISIONS = {
  waiting: 'Waiting for our staff',
  approved: 'Approved',
  refused: 'Declined',
  expired: 'Not answered in time',
  withdrawn: 'No longer needed',
};

export function Parts({ parts, onDecide }: Props) {
  // biome-ignore lint/suspicious/noArrayIndexKey: parts are only appended.
  return parts.map((part, index) => <PartView key={index} part={part} parts={parts} onDecide={onDecide} />);
}

function PartView({ part, parts, onDecide }: Props & { part: Part }) {
  if (part.type === 'text') return <p>{part.text}</p>;
  if (part.type === 'data-approval') return <Approval approval={part.data} onDecide={onDecide} />;
  if (part.type === 'data-omitted') return <p className="note">Part of this answer is missing.</p>;
  if (part.type === 'data-delay') return part.data.isDelayed && <p className="note">{part.data.message}</p>;
  if (part.type === 'data-ending')
    return part.data.state === 'stopped' ? (
      <p className="note">Stopped</p>
    ) : (
      <p className="error">{part.data.message}</p>
    );
  if (!isToolUIPart(part)) return null;

  const name = getToolName(part);
  const approval = parts
    .filter((one) => one.type === 'data-approval')
    .find(({ data }) => data.toolCallId === part.toolCallId);
  const state = UNAPPROVED[approval?.data.state ?? ''] ?? STATES[part.state] ?? 'in progress';
  const agent = parts
    .filter((one) => one.type === 'data-agent')
    .find(({ data }) => data.toolCallId === part.toolCallId);
  return (
    <div className="tool">
      <details>
        <summary>
          {TOOLS[name] ?? name} <span className="note">{state}</span>
        </summary>
        <pre>{JSON.stringify({ input: part.input, output: part.output, error: part.errorText }, null, 2)}</pre>
      </details>
      {agent && (
        <div className="agent">
          <Parts parts={agent.data.parts as Part[]} onDecide={onDecide} />
        </div>
      )}
    </div>
  );
}

function Approval({ approval, onDecide }: Pick<Props, 'onDecide'> & { approval: ChatApproval }) {
  const { toolName, input, state, mayDecide } = approval;
  const [problem, setProblem] = useState<Error>();
  function decide(isApproved: boolean) {
    setProblem(undefined);
    onDecide(approval, isApproved).catch(setProblem);
  }
  return (
    <div className={`approval ${state}`}>
      <p>
        <strong>{TOOLS[toolName] ?? toolName}</strong>
        {Object.entries(Object(input)).map(
          ([name, value]) => ` · ${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`,
        )}
      </p>
      {state === 'waiting' && mayDecide ? (
        <div>
          <button type="button" className="primary" onClick={() => decide(true)}>
            Approve
          </button>
          <button type="button" onClick={() => decide(false)}>
            Decline
          </button>
          {problem && (
            <p className="error" role="alert">
              {problem.message}
            </p>
          )}
        </div>
      ) : (
        <p className="note">{DECISIONS[state]}</p>
      )}
    </div>
  );
}
