// A model call as a conversation: the messages so far, the tool calls with their results, and what each call cost.

import { decisionText } from '../../../core/workflows/histories/decision-text.js';
import { endingText } from '../../../integrations/ai/history/model-steps.js';
import type { ChoiceReason } from '../../../integrations/ai/models/contract.js';
import type { ToolCall, Turn } from '../../../modules/views/details/contract.js';
import { costText, count } from '../format.js';
import { Tool } from '../message/tool.js';
import { at } from '../router.js';
import { Fact } from './facts.js';

const REASONS: Readonly<Record<ChoiceReason, string>> = {
  preferred: 'It is the first choice.',
  budget: 'The budget did not cover the preferred models.',
  fallback: 'The previous model was unavailable.',
  escalation: 'The previous answer did not match its schema.',
};
const ROLES: Readonly<Record<string, string>> = { system: 'Instructions', user: 'User' };
/** Earlier calls are folded. */
const OPEN_TURNS = 3;

interface Props {
  readonly task: string;
  readonly turns: readonly Turn[];
}

export function Conversation({ task, turns }: Props) {
  const items = (some: readonly Turn[]) => some.map((turn) => <Exchange key={turn.step} task={task} turn={turn} />);
  const earlier = turns.slice(0, -OPEN_TURNS);
  const missing = turns.at(-1)!.round - turns.length;
  return (
    <section class="conversation part" aria-label="Conversation">
      <h3>Conversation</h3>
      {missing > 0 && <p class="soft">Not shown: {count(missing, 'earlier call')}.</p>}
      {earlier.length > 0 && (
        <details>
          <summary>{count(earlier.length, 'earlier call')}</summary>
          {items(earlier)}
        </details>
      )}
      {items(turns.slice(-OPEN_TURNS))}
    </section>
  );
}

function Exchange({ task, turn }: { readonly task: string; readonly turn: Turn }) {
  const { step, messages, answer, model, tokens, cost, saved } = turn;
  const { tokens: _, ...price } = saved ?? cost;
  const usage = [
    `${tokens.input.toLocaleString('en')} in${tokens.cache_read > 0 ? ` (${tokens.cache_read.toLocaleString('en')} cached)` : ''}`,
    `${tokens.output.toLocaleString('en')} out`,
    turn.estimated && 'estimated',
    saved === undefined
      ? costText(price)
      : `from the cache${price.usd === undefined ? '' : `, saved ${costText(price)}`}`,
    endingText(turn.ending),
  ];
  return (
    <>
      {messages.map(({ role, text }, i) => (
        <div key={i} class="turn sent">
          <p class="soft">{ROLES[role] ?? role}</p>
          <p class="said">{text}</p>
        </div>
      ))}
      <div class="turn">
        <p class="soft">
          <a href={at(['runs', task], { step: String(step) })}>{model}</a> · {usage.filter(Boolean).join(' · ')}
        </p>
        {answer.map((part, i) =>
          part.type === 'tool' ? (
            <Call key={i} task={task} call={part} />
          ) : part.type === 'text' ? (
            <p key={i} class="said">
              {part.text}
            </p>
          ) : (
            <details key={i}>
              <summary>Reasoning</summary>
              <p class="said">{part.text}</p>
            </details>
          ),
        )}
      </div>
    </>
  );
}

function Call({ task, call }: { readonly task: string; readonly call: ToolCall }) {
  const { name, input, output, error, decision, step } = call;
  const isRefused = decision !== undefined && decision.outcome !== 'approved';
  const mark = error !== undefined ? 'dead' : output !== undefined ? 'done' : isRefused ? 'off' : 'wait';
  const link = call.task ? at(['runs', call.task]) : step && at(['runs', task], { step: String(step) });
  return (
    <Tool mark={mark} name={link ? <a href={link}>{name}</a> : name} input={input} output={output} error={error}>
      {decision !== undefined && <p class="soft">{decisionText(decision)}</p>}
      {mark === 'wait' && <p class="soft">No result</p>}
    </Tool>
  );
}

/** The rows of a list of facts that tell which model answered, and why. */
export function ModelFacts({ turn: { provider, model, reason, tries, ending } }: { readonly turn: Turn }) {
  return (
    <>
      <Fact name="Model">
        {model} <span class="soft">({provider})</span>
      </Fact>
      <Fact name="Chosen">{REASONS[reason]}</Fact>
      <Fact name="Finish reason">{endingText(ending) ?? ending}</Fact>
      <Fact name="Tried">{tries?.map(({ model, outcome }) => `${model}: ${outcome}`).join(', ')}</Fact>
    </>
  );
}
