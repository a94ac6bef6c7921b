// One conversation: its turns, each with the user's message, the answer and a link to its execution.
import { useEffect } from 'preact/hooks';
import type { TurnState } from '../../../integrations/chat/conversations/contract.js';
import { Ago, Command, formatTime, Mark, WithData } from '../components.js';
import { count, type Mark as MarkKind } from '../format.js';
import { useLoad } from '../load.js';
import { Message } from '../message/message.js';
import { address, at } from '../router.js';
import { costOf, stateOfExecution } from '../work/rows.js';
import { pathOf, readConversation, type Shown, titleOf } from './read.js';
import './conversations.css';

const PAGE_TURNS = 20;
/** Writing an answer emits no event. */
const POLL_MS = 1000;

const MARKS: Readonly<Record<TurnState, MarkKind>> = { open: 'run', completed: 'done', stopped: 'off', failed: 'dead' };

export function ConversationScreen() {
  const { path, query } = address.value;
  const before = query.get('before');
  const page = { limit: String(PAGE_TURNS), ...(before !== null && { before }) };
  const loaded = useLoad<Shown>(pathOf(path[1]!, page), readConversation);
  const isOpen = loaded.data?.items.some(({ state }) => state === 'open');
  useEffect(() => {
    if (!isOpen) return;
    const timer = setInterval(() => document.hidden || loaded.reload(), POLL_MS);
    return () => clearInterval(timer);
  }, [isOpen]);
  return (
    <WithData of={loaded} title="Conversation">
      {(shown) => <Turns shown={shown} />}
    </WithData>
  );
}

function Turns({ shown }: { readonly shown: Shown }) {
  const { id, chat, owner, tenant, turns, items } = shown;
  const [first, last] = [items[0]?.number ?? 1, items.at(-1)?.number ?? 0];
  const later = last + PAGE_TURNS < turns ? String(last + PAGE_TURNS + 1) : undefined;
  return (
    <div class="chat">
      <h1>{titleOf(shown)}</h1>
      <p class="soft">
        {count(turns, 'turn')} of <a href={at(['conversations'], { chat })}>{chat}</a> with{' '}
        <a href={at(['conversations'], { chat, owner })}>{owner}</a>
        {tenant !== undefined && ` (tenant ${tenant})`}. Started <Ago at={shown.started_at} />, kept until{' '}
        {formatTime(shown.expires_at)}.
      </p>
      {first > 1 && (
        <p class="actions left">
          <a class="button" href={at(['conversations', id], { before: String(first) })}>
            Earlier turns
          </a>
        </p>
      )}
      {items.map((turn) => (
        <Turn key={turn.number} turn={turn} shown={shown} />
      ))}
      {last < turns && (
        <p class="actions left">
          <a class="button" href={at(['conversations', id], { before: later })} onClick={() => scrollTo(0, 0)}>
            Later turns
          </a>
        </p>
      )}
      <Command>{`muster conversation show ${id}`}</Command>
    </div>
  );
}

function Turn({ turn, shown }: { readonly turn: Shown['items'][number]; readonly shown: Shown }) {
  const { number, task, user, state, question, answer, error, replaced } = turn;
  const execution = shown.executions.get(task);
  const isRunning = state === 'open' && execution?.state === 'running';
  const [mark, word] = isRunning ? stateOfExecution(execution) : [MARKS[state], state];
  return (
    <article class={replaced ? 'replaced' : ''} aria-label={`Turn ${number}`}>
      <div class="turn-head">
        <h2>Turn {number}</h2>
        <span>
          <Mark kind={mark} /> {word}
        </span>
        {replaced && <span class="chip">replaced</span>}
        {execution !== undefined && <span class="soft">{costOf(execution.cost)}</span>}
        {execution !== undefined || !shown.hasAllExecutions ? (
          <a href={at(['runs', task])}>Execution</a>
        ) : (
          <span class="soft">Execution not available</span>
        )}
      </div>
      <div class="turn sent">
        <p class="soft">
          {user}, <Ago at={turn.at} />
        </p>
        <Message parts={question.parts} />
      </div>
      {(answer.parts.length > 0 || error !== undefined) && (
        <div class="turn">
          <p class="soft">{shown.chat}</p>
          <Message parts={answer.parts} />
          {error !== undefined && (
            <pre class="level-error">
              {error.code}: {error.message}
            </pre>
          )}
        </div>
      )}
    </article>
  );
}
