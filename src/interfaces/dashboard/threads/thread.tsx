// One thread: its messages with their read receipts, its participants, and the task that it is about.
import type { Task } from '../../../core/tasks/contract.js';
import type { MessageRecord, ThreadRecord, ThreadState } from '../../../modules/collaboration/threads/contract.js';
import { Ago, Command, Mark, WithData } from '../components.js';
import { count, type Mark as MarkKind, titleOf } from '../format.js';
import { useLoad } from '../load.js';
import { address, at } from '../router.js';
import type { Page } from '../types.js';
import { shortId } from '../work/rows.js';
import './threads.css';

export const THREADS = '/api/v1/collaboration/threads';
export const THREAD_MARKS: Readonly<Record<ThreadState, MarkKind>> = { open: 'run', closed: 'done', archived: 'off' };

export function Thread() {
  const id = address.value.path[1] ?? '';
  const thread = useLoad<ThreadRecord>(`${THREADS}/${encodeURIComponent(id)}`);
  return (
    <WithData of={thread} title="Thread">
      {(found) => (
        <>
          <h1>{found.subject}</h1>
          <p class="soft">
            <Mark kind={THREAD_MARKS[found.status]} /> {found.status}, {count(found.sent, 'message')}. Opened{' '}
            <Ago at={found.opened_at} /> by {found.opened_by}.{found.ended_by && ` Closed by ${found.ended_by}.`}
          </p>
          <div class="split">
            <Messages id={id} />
            <About thread={found} />
          </div>
        </>
      )}
    </WithData>
  );
}

function Messages({ id }: { readonly id: string }) {
  const cursor = address.value.query.get('cursor');
  const query = new URLSearchParams({ limit: '200', ...(cursor !== null && { cursor }) });
  const page = useLoad<Page<MessageRecord>>(`${THREADS}/${encodeURIComponent(id)}/messages?${query}`);
  return (
    <div>
      <WithData of={page}>
        {({ items, next }) => (
          <>
            {items.length === 0 && <p class="soft">No messages yet.</p>}
            <ol class="thread" aria-label="Messages">
              {items.map((message) => (
                <Message key={message.id} message={message} />
              ))}
            </ol>
            <p class="actions left">
              {cursor !== null && (
                <a class="button" href={at(['threads', id])}>
                  First messages
                </a>
              )}
              {next !== undefined && (
                <a class="button" href={at(['threads', id], { cursor: next })} onClick={() => scrollTo(0, 0)}>
                  Later messages
                </a>
              )}
            </p>
          </>
        )}
      </WithData>
    </div>
  );
}

function Message({ message }: { readonly message: MessageRecord }) {
  const { from, to, type, text, metadata, sent_at: sentAt, read_by: readBy } = message;
  return (
    <li>
      <p class="soft">
        <b class="ink">{from}</b>
        {to !== undefined && ` to ${to}`}
        {type !== 'message' && ` · ${type}`} · <Ago at={sentAt} />
      </p>
      <p class="said">{text}</p>
      {metadata !== undefined && (
        <details>
          <summary>Metadata</summary>
          <pre>{JSON.stringify(metadata, null, 2)}</pre>
        </details>
      )}
      <p class="soft">{readBy.length === 0 ? 'Unread' : `Read by ${readBy.map(({ by }) => by).join(', ')}`}</p>
    </li>
  );
}

function TaskLink({ id }: { readonly id: string }) {
  const { data } = useLoad<Task>(`/api/v1/tasks/${encodeURIComponent(id)}?max_bytes=0`);
  return (
    <a href={at(['runs', id])}>
      {data && titleOf(data)} <span class="mono">{shortId(id)}</span>
    </a>
  );
}

const About = ({ thread: { id, participants, task, ticket } }: { readonly thread: ThreadRecord }) => (
  <aside class="panel" aria-label="About this thread">
    <dl class="facts">
      <dt>Participants</dt>
      <dd>
        {participants.map((agent) => (
          <a key={agent} class="counted" href={at(['threads'], { agent })}>
            {agent}
          </a>
        ))}
      </dd>
      {task !== undefined && (
        <>
          <dt>Task</dt>
          <dd>
            <TaskLink id={task} />
          </dd>
        </>
      )}
      {ticket !== undefined && (
        <>
          <dt>Ticket</dt>
          <dd>
            <a href={at(['threads'], { ticket })}>{ticket}</a>
          </dd>
        </>
      )}
    </dl>
    <Command>{`muster thread show ${id}`}</Command>
  </aside>
);
