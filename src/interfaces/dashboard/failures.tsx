// Permanently failed tasks, grouped by error: inspect one, fix its input, and replay the group.

import { useEffect, useRef } from 'preact/hooks';
import type { DeadLetter, DeadLetterGroup, LetterChange } from '../../core/queue/dead-letters/contract.js';
import { withoutStepIds } from '../../core/tasks/rules/error-line.js';
import { DeadLetterPanel } from './dead-letter.js';
import './failures.css';
import { capabilitiesOf } from '../../modules/dead-letters/rules/groups.js';
import type { listDeadLetters } from '../operations/dead-letters.js';
import { Ago, Count, WithData } from './components.js';
import { count } from './format.js';
import { useLoad } from './load.js';
import { Fact } from './panel/facts.js';
import { Replay, ReplayProgress } from './replay.js';
import { address, at, go, isReturn, setQuery } from './router.js';
import { isScoped, letterFilters, listUrl, ofTenant } from './scope/scope.js';
import type { Page, ResponseOf } from './types.js';
import { shortId } from './work/rows.js';

/** The selections of the last visit. */
let lastKept = new Map<string, string>();

export function Failures() {
  const { path, query } = address.value;
  const letter = query.get('letter') ?? undefined;
  const { capability } = letterFilters();
  const url = listUrl('/api/v1/dead-letters/groups', { capability, limit: 1000 });
  const groups = useLoad<Page<DeadLetterGroup>>(url);
  // A link from a task identifies only its dead letter, not the group.
  const linked = useLoad<DeadLetter>(
    letter === undefined ? undefined : `/api/v1/dead-letters/${encodeURIComponent(letter)}?max_bytes=0`,
  );
  const isGone = linked.problem?.status === 404;
  // Only the user changes the selection, so that no other cause comes under the same buttons.
  const kept = useRef(isReturn ? lastKept : new Map<string, string>()).current;
  lastKept = kept;
  const detail = useRef<HTMLDivElement>(null);
  // On a narrow screen, the details are below the list.
  useEffect(() => {
    const isBelow = (detail.current?.getBoundingClientRect().top ?? 0) > innerHeight / 2;
    if (path[1] !== undefined && isBelow) detail.current!.scrollIntoView();
  }, [path[1]]);
  if (groups.data === undefined && groups.problem === undefined) return <p class="empty soft">Loading failures…</p>;
  return (
    <WithData of={groups} title="Failures">
      {({ items }) => {
        const sorted = [...items].sort((a, b) => b.count - a.count);
        const groupOf = (wanted?: string) => sorted.find(({ fingerprint }) => fingerprint === wanted);
        const automatic = letter === undefined ? (kept.get(url) ?? sorted[0]?.fingerprint) : undefined;
        const wanted = path[1] ?? linked.data?.fingerprint ?? automatic;
        const chosen = groupOf(wanted);
        if (wanted !== undefined) kept.set(url, wanted);
        const replay = query.get('replay');
        const progress = replay !== null && !isScoped() && (
          <ReplayProgress key={replay} id={replay} reload={groups.reload} />
        );
        if (sorted.length === 0)
          return (
            <>
              <Nothing />
              {progress}
            </>
          );
        const total = sorted.reduce((sum, each) => sum + each.count, 0);
        return (
          <>
            <h1>
              {count(total, nounOf(sorted))} failed, from {count(sorted.length, 'cause')}.
            </h1>
            {progress}
            <div class="groups">
              <ul class="rows" aria-label="Causes">
                {sorted.slice(0, 100).map((group) => (
                  <li key={group.fingerprint} class={group === chosen ? 'chosen' : ''}>
                    <a
                      href={at(['failures', group.fingerprint], {
                        capability,
                        replay: replay ?? undefined,
                        of: query.get('of') ?? undefined,
                      })}
                      data-row
                      aria-current={group === chosen ? 'true' : undefined}
                    >
                      <b>
                        {group.count.toLocaleString('en')}
                        <small>
                          {nounOf([group])}
                          {group.count === 1 ? '' : 's'}
                        </small>
                      </b>
                      <span>
                        <strong>{group.code}</strong>
                        <span class="gist">{withoutStepIds(group.message)}</span>
                        <span class="soft">
                          {receiversOf(group)}, <Ago at={group.last_seen} />
                          {group.superseded !== undefined && `, ${group.superseded.toLocaleString('en')} superseded`}
                          {group.callers !== undefined && `, and ${count(group.callers, 'caller')}`}
                        </span>
                      </span>
                    </a>
                  </li>
                ))}
                {sorted.length > 100 && <li class="soft">and {sorted.length - 100} smaller causes</li>}
              </ul>
              <div ref={detail}>
                {chosen !== undefined ? (
                  <Group key={chosen.fingerprint} group={chosen} letter={letter} reload={groups.reload} />
                ) : (
                  (wanted !== undefined || isGone) && (
                    <p>No dead letters of this cause remain. Choose another from the list.</p>
                  )
                )}
              </div>
            </div>
          </>
        );
      }}
    </WithData>
  );
}

const nounOf = (groups: readonly DeadLetterGroup[]): string => {
  const ofEvents = groups.filter(({ subscriptions }) => subscriptions !== undefined).length;
  return ofEvents === 0 ? 'task' : ofEvents === groups.length ? 'event' : 'message';
};

const receiversOf = (group: DeadLetterGroup): string =>
  [...capabilitiesOf(group), ...(group.subscriptions ?? []).map((name) => `subscription ${name}`)].join(', ');

const Nothing = () => (
  <>
    <h1>No tasks have failed permanently{ofTenant()}.</h1>
    <p class="soft">Tasks with no attempts left appear here until they are replayed or discarded.</p>
  </>
);

interface GroupProps {
  readonly group: DeadLetterGroup;
  readonly letter: string | undefined;
  readonly reload: () => void;
}

const PAGE = 20;

/** By cause: the dead letter that it has shown without a choice of the user. */
const firstShown = new Map<string, string | undefined>();

function Group({ group, letter, reload }: GroupProps) {
  const { tenant, capability } = letterFilters();
  const shown = Number(address.value.query.get('shown') ?? PAGE);
  const letters = useLoad<ResponseOf<typeof listDeadLetters>>(
    listUrl('/api/v1/dead-letters', { capability, fingerprint: group.fingerprint, limit: shown }),
  );
  // Keep showing the previous list until the longer one arrives.
  const listed = useRef(letters);
  if (letters.data !== undefined || letters.problem !== undefined) listed.current = letters;
  // As for causes, only the user changes the selection.
  const first = useRef(isReturn ? firstShown.get(group.fingerprint) : undefined);
  const changed = (): void => {
    letters.reload();
    reload();
  };
  const choose = (id: string): void => {
    const query = Object.fromEntries(address.value.query);
    go(at(['failures', group.fingerprint], { ...query, letter: id }), { replace: true });
  };
  return (
    <div class="group">
      <h2>{group.code}</h2>
      <Messages group={group} />
      <dl class="facts">
        <Fact name={group.subscriptions === undefined ? 'Capability' : 'Receiver'}>
          {receiversOf(group)}
          {group.agents.length > 0 && `, on ${group.agents.join(', ')}`}
        </Fact>
        <Fact name="Seen">
          first <Ago at={group.first_seen} />, last <Ago at={group.last_seen} />
        </Fact>
        {/* Successes are not recorded by tenant, nor for subscriptions. */}
        {((tenant === undefined && group.subscriptions === undefined) || group.changes.length > 0) && (
          <Fact name="Changes">
            {group.changes.length === 0
              ? 'nothing has changed'
              : group.changes.map((each) => <Change key={JSON.stringify(each)} change={each} />)}
          </Fact>
        )}
      </dl>
      <Replay group={group} reload={changed} />
      <h3 class="list-title">
        Dead letters
        <Count of={group.count} />
      </h3>
      {(listed.current.data ?? listed.current.problem) === undefined && <p class="soft">Loading dead letters…</p>}
      <WithData of={listed.current}>
        {({ items, next }) => {
          first.current ??= items[0]?.id;
          firstShown.set(group.fingerprint, first.current);
          const chosen = letter ?? first.current;
          return (
            <div class="letters">
              <ul class="rows" aria-label="Dead letters">
                {items.map(
                  ({ id, task, path, capability, subscription, routing_key: key, died_at: at, superseded }) => (
                    <li key={id} class={id === chosen || task === chosen ? 'chosen' : ''}>
                      <button type="button" class="link" title={id} data-row onClick={() => choose(id)}>
                        <span>{path ?? (subscription === undefined ? capability : key?.replace(/^event\./, ''))}</span>{' '}
                        <Ago at={at} />
                        <span class="mono soft">{shortId(id)}</span>
                        {superseded && <span class="soft">superseded</span>}
                      </button>
                    </li>
                  ),
                )}
                {next !== undefined && (
                  <li>
                    <button type="button" onClick={() => setQuery({ shown: `${Math.min(1000, shown * 5)}` })}>
                      Show more
                    </button>
                  </li>
                )}
              </ul>
              {chosen !== undefined && <DeadLetterPanel key={chosen} id={chosen} reload={changed} />}
            </div>
          );
        }}
      </WithData>
    </div>
  );
}

/** Several messages show whether the cause is really one. */
function Messages({ group: { message, messages, count: total } }: { readonly group: DeadLetterGroup }) {
  if (messages.length <= 1) return <p class="quoted">{withoutStepIds(message)}</p>;
  const others = total - messages.reduce((sum, each) => sum + each.count, 0);
  return (
    <ul class="messages" aria-label="Messages">
      {messages.map((each) => (
        <li key={each.message}>
          <b>{each.count.toLocaleString('en')} ×</b> <span class="quoted">{withoutStepIds(each.message)}</span>
        </li>
      ))}
      {others > 0 && <li class="soft">and {count(others, 'dead letter')} with other messages</li>}
    </ul>
  );
}

function Change({ change }: { readonly change: LetterChange }) {
  const { capability } = change;
  switch (change.what) {
    case 'never_completed':
      return <p>no task of {capability} is known to have completed</p>;
    case 'version':
      return (
        <p>
          {capability} last completed on version {change.version ?? 'unknown'}; these failed on{' '}
          {change.versions.join(', ')}
        </p>
      );
    case 'schema':
      return <p>the schema of {capability} has changed since its last success</p>;
    case 'completed_since':
      return (
        <p>
          {capability} has since succeeded, <Ago at={change.at} />
          {change.version !== undefined && ` on version ${change.version}`}
        </p>
      );
    case 'not_completed_since':
      return (
        <p>
          {capability} has not succeeded since; its last success was <Ago at={change.at} />
        </p>
      );
    case 'breaker':
      return (
        <p>
          the circuit breaker of {capability} is {change.state}
        </p>
      );
  }
}
