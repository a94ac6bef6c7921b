// The approvals screen: the waiting requests on the left, and the selected one with its context on the right.

import { useEffect, useRef } from 'preact/hooks';
import type { SessionRecord } from '../../../modules/collaboration/sessions/contract.js';
import type { Inbox, InboxItem } from '../../../modules/views/approvals/contract.js';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import { taskRequests } from '../../../modules/views/details/requests.js';
import { caller, mayOperate } from '../api.js';
import { Ago, Command, Count, Mark, WithData } from '../components.js';
import { count } from '../format.js';
import { useLoad } from '../load.js';
import { Conversation } from '../panel/conversation.js';
import { Value } from '../panel/value.js';
import { address, at, setQuery } from '../router.js';
import { listUrl } from '../scope/scope.js';
import { commandOf, KIND_LABELS, requestsOf, wordingOf } from './answer.js';
import { setWaiting, waiting } from './count.js';
import { ApprovalForms } from './form.js';
import { History } from './history.js';

export function Approvals() {
  const isHistory = address.value.query.has('history');
  const tabs = mayOperate() && (
    <p class="tabs">
      <a href={at(['approvals'])} aria-current={isHistory ? undefined : 'page'}>
        Waiting
        <Count of={waiting.value} />
      </a>
      <a href={at(['approvals'], { history: '' })} aria-current={isHistory ? 'page' : undefined}>
        Decided
      </a>
    </p>
  );
  return isHistory ? <History>{tabs}</History> : <Waiting>{tabs}</Waiting>;
}

function Waiting({ children: tabs }: { readonly children: preact.ComponentChild }) {
  const { query } = address.value;
  const cursor = query.get('cursor') ?? undefined;
  const inbox = useLoad<Inbox>(listUrl('/api/v1/approvals/inbox', { limit: 50, cursor: cursor || undefined }));
  const items = inbox.data?.items ?? [];
  const id = query.get('item') ?? items[0]?.id;
  const selected = items.find((item) => item.id === id);
  const list = useRef<HTMLUListElement>(null);
  const detail = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (inbox.data !== undefined) setWaiting(inbox.data.total);
    // The selection is kept in the URL, so that another request never replaces the one that the user is reading.
    if (selected !== undefined && !query.has('item')) setQuery({ item: selected.id });
  }, [inbox.data, query]);
  // The next request gets the focus, but only the user opens it.
  const onDecided = (item: InboxItem): void => {
    inbox.reload();
    if (requestsOf(item).length > 1) return;
    const place = items.indexOf(item);
    const next = items[place + 1] ?? items[place - 1];
    // The list may have lost the decided request before the response has arrived.
    const rows = [...(list.current?.querySelectorAll('a') ?? [])];
    rows.find(({ dataset }) => dataset.item === next?.id)?.focus({ preventScroll: true });
  };
  return (
    <WithData of={inbox} title="Approvals">
      {({ total, next }) => (
        <>
          <h1>
            {total === 0
              ? 'Nothing is waiting for approval.'
              : `${count(total, 'request is', 'requests are')} waiting for approval.`}
          </h1>
          <p class="soft notice">
            {caller.value !== undefined && !mayOperate() && 'Deciding requires the operator role.'}
          </p>
          {tabs}
          <div class="inbox">
            <div>
              <ul ref={list} aria-label="Waiting requests">
                {items.map((item) => (
                  <li key={item.id}>
                    <a
                      href={at(['approvals'], { cursor, item: item.id })}
                      aria-current={item.id === id}
                      data-row
                      data-item={item.id}
                      onClick={() => detail.current?.scrollIntoView({ block: 'nearest' })}
                    >
                      <Row item={item} />
                    </a>
                  </li>
                ))}
              </ul>
              <p class="actions left">
                {cursor !== undefined && <a href={at(['approvals'])}>Oldest requests</a>}
                {next !== undefined && <a href={at(['approvals'], { cursor: next })}>Newer requests</a>}
              </p>
            </div>
            <div ref={detail}>
              {selected !== undefined ? (
                <Detail key={id} item={selected} onDecided={() => onDecided(selected)} />
              ) : (
                id !== undefined && (
                  <ApprovalForms requests={[]} onDecided={() => undefined}>
                    <p class="soft">
                      The selected request is no longer waiting. It was answered or withdrawn, or has expired.
                      {(cursor ?? next) !== undefined && ' It may also be on another page.'}{' '}
                      <a href={at(id.includes('/') ? ['sessions', id.split('/')[0]!] : ['runs', id])}>
                        See what happened
                      </a>
                    </p>
                  </ApprovalForms>
                )
              )}
            </div>
          </div>
        </>
      )}
    </WithData>
  );
}

function Row({ item }: { readonly item: InboxItem }) {
  const [first, ...others] = requestsOf(item);
  return (
    <>
      <Mark kind="ask" />
      <b>{item.name}</b>
      <span class="soft">
        <Ago at={item.since} />
      </span>
      <span class="soft gist">
        {KIND_LABELS[first!.kind]}
        {others.length > 0 && ` and ${others.length} more`} · {first!.question ?? wordingOf(first!).text}
      </span>
    </>
  );
}

function Detail({ item, onDecided }: { readonly item: InboxItem; readonly onDecided: () => void }) {
  const requests = requestsOf(item);
  const isTask = item.type === 'task';
  const details = useLoad<TaskDetails>(isTask ? taskRequests(item.id).details.path : undefined);
  const session = useLoad<SessionRecord>(
    isTask ? undefined : `/api/v1/collaboration/sessions/${encodeURIComponent(item.session)}`,
  );
  return (
    <section aria-label="Selected request">
      <h2>{item.name}</h2>
      <p class="soft">
        Requested <Ago at={item.since} /> ·{' '}
        <a href={isTask ? at(['runs', item.id]) : at(['sessions', item.session])}>
          View {isTask ? 'execution' : 'session'}
        </a>
      </p>
      {isTask &&
        Object.entries(item.labels).map(([name, value]) => (
          <span key={name} class="chip">
            {name}: {value}
          </span>
        ))}
      <ApprovalForms requests={requests} onDecided={onDecided} />
      {session.data?.outcome !== undefined && (
        <p class="explained">
          Its session has ended, so the action may no longer be wanted. Outcome: {session.data.outcome}
        </p>
      )}
      <WithData of={details}>
        {({ task, conversation }) => (
          <>
            {conversation !== undefined && <Conversation task={task.id} turns={conversation} />}
            <Value label="Input of the task" value={task.parameters} blob={task.parameters_blob} />
          </>
        )}
      </WithData>
      <Command>{requests.map(commandOf).join('\n')}</Command>
    </section>
  );
}
