// Replays a group's dead letters: canaries first, and the rest only if the canaries do not fail the same way.

import { useEffect, useState } from 'preact/hooks';
import type { DeadLetterGroup } from '../../core/queue/dead-letters/contract.js';
import type { BackgroundReplay } from '../../modules/dead-letters/replays/contract.js';
import type { planReplay, replayDeadLetters } from '../operations/dead-letter-changes.js';
import { call } from './api.js';
import { Action, ask, post, WithData } from './components.js';
import { count } from './format.js';
import { maySendTo } from './known-capability.js';
import { mayReplay, targets, unsaved } from './letter-actions.js';
import { useLoad } from './load.js';
import { report } from './result.js';
import { address, at, setQuery } from './router.js';
import { isScoped, letterFilters } from './scope/scope.js';
import type { ResponseOf } from './types.js';

type Plan = ResponseOf<typeof planReplay>;
type Report = ResponseOf<typeof replayDeadLetters>;

interface ReplayProps {
  readonly group: DeadLetterGroup;
  readonly reload: () => void;
}

export function Replay({
  group: { fingerprint, count: total, superseded = 0, callers = 0, capabilities, subscriptions, last_seen: until },
  reload,
}: ReplayProps) {
  const all = total - superseded + callers;
  const noun = subscriptions === undefined ? 'task' : 'event';
  const [first, setFirst] = useState(1);
  const [rate, setRate] = useState(50);
  const [to, setTo] = useState('');
  const [isOnCurrent, setIsOnCurrent] = useState(false);
  const releases = useLoad<{ items: readonly unknown[] }>(isScoped() ? undefined : '/api/v1/releases');
  const [plan, setPlan] = useState<Plan | undefined>(undefined);
  // Select only the dead letters counted here. More may arrive in the meantime.
  const select = { ...letterFilters(), fingerprint, until };
  const onCurrent = isOnCurrent ? { current_release: true as const } : undefined;
  const target = to.trim() === '' ? onCurrent : { capability: to.trim() };
  const options = { select, rate, ...(all > first && { canary: first }), ...(target && { to: target }) };
  useEffect(() => {
    if (target) targets.set(fingerprint, target);
    return () => void targets.delete(fingerprint);
  }, [fingerprint, to, isOnCurrent]);
  // A plan describes only the options with which it was made.
  useEffect(() => setPlan(undefined), [first, rate, to, isOnCurrent]);
  const replay = async (): Promise<void> => {
    if (to.trim() !== '' && !(await maySendTo(to.trim()))) return;
    if (!(await mayReplay(fingerprint))) return;
    // Scoped credentials cannot replay in the background.
    if (isScoped()) {
      const done = await call<Report>('POST', '/api/v1/dead-letters/replay', options);
      report({
        text: endOf({ ...done, refused: done.refused.length, refusals: done.refused }, noun),
        link: at(['work']),
      });
      return reload();
    }
    // A manager runs the replay, so it continues if this tab is closed. Its id is kept in the URL.
    const { id } = await call<{ id: string }>('POST', '/api/v1/dead-letters/replay', { ...options, background: true });
    setQuery({ replay: id, of: noun === 'event' ? noun : undefined });
  };
  const discard = async (): Promise<void> => {
    const reason = await ask(`Reason for permanently discarding ${count(total, noun)}`, { ok: 'Discard' });
    if (reason === undefined) return;
    await post('/api/v1/dead-letters/discard', { text: `Discarded ${count(total, noun)}.` }, { select, reason });
    for (const each of unsaved.values()) if (each.fingerprint === fingerprint) unsaved.delete(each.id);
    reload();
  };
  if (all === 0)
    return (
      <div class="replay">
        <p class="sentence">Nothing to replay: {total === 1 ? 'this task is' : 'these tasks are'} superseded.</p>
        <p class="actions left">
          <Action label="Discard…" run={discard} />
        </p>
      </div>
    );
  return (
    <div class="replay">
      <p class="sentence">
        {all === 1 ? (
          `Replay the ${noun}`
        ) : (
          <>
            Replay <Amount label="How many to replay first" value={first} max={all} set={setFirst} shortcut="r" />{' '}
            first; the other {Math.max(0, all - first).toLocaleString('en')} only if{' '}
            {first === 1 ? 'it does' : 'they do'} not fail the same way,{' '}
            <Amount
              label={`${noun === 'task' ? 'Tasks' : 'Events'} per second`}
              value={rate}
              max={10_000}
              set={setRate}
            />{' '}
            per second
          </>
        )}
        {subscriptions === undefined && (
          <>
            , as{' '}
            <input
              aria-label="Replay as another capability"
              class="inline"
              placeholder={capabilities[0]}
              value={to}
              onInput={(event) => setTo(event.currentTarget.value)}
            />
          </>
        )}
        .{superseded > 0 && ` Skip ${count(superseded, 'superseded task')}.`}
      </p>
      {subscriptions === undefined && to.trim() === '' && Boolean(releases.data?.items.length) && (
        <p>
          <label>
            <input type="checkbox" checked={isOnCurrent} onChange={() => setIsOnCurrent(!isOnCurrent)} /> On the current
            release, instead of the one that began the task
          </label>
        </p>
      )}
      <p class="actions left">
        <Action
          label={all === 1 ? 'Replay' : `Replay ${count(all, noun)}`}
          main
          {...(all === 1 && { shortcut: 'r' })}
          run={replay}
        />
        <Action
          label="Dry run"
          needs="viewer"
          run={async () => setPlan(await call<Plan>('POST', '/api/v1/dead-letters/plan', options))}
        />
        <Action label="Discard…" run={discard} />
      </p>
      <div role="status">{plan !== undefined && <PlanTable plan={plan} />}</div>
    </div>
  );
}

const POLL_MS = 1000;

/** The progress and outcome of a replay. `reload` refreshes the list, from which replayed dead letters disappear. */
export function ReplayProgress({ id, reload }: { readonly id: string; readonly reload: () => void }) {
  const path = `/api/v1/replays/${encodeURIComponent(id)}`;
  const replay = useLoad<BackgroundReplay>(path);
  const noun = address.value.query.get('of') === 'event' ? 'event' : 'task';
  const isRunning = replay.data !== undefined && replay.data.state !== 'ended';
  useEffect(() => {
    if (!isRunning) return;
    const timer = setInterval(replay.reload, POLL_MS);
    return () => clearInterval(timer);
  }, [isRunning]);
  // Also covers a replay that finished before the first response.
  const hasEnded = replay.data?.state === 'ended';
  useEffect(() => {
    if (hasEnded) reload();
  }, [hasEnded]);
  return (
    <div role="status" class="answer">
      <WithData of={replay}>
        {(found) =>
          isRunning ? (
            <>
              <progress max={Math.max(1, found.selected)} value={found.redriven} aria-label="Replayed" />{' '}
              {found.selected === 0 ? 'Starting the replay.' : `${found.redriven} of ${found.selected} replayed.`}{' '}
              <Action
                label="Stop"
                run={() => post(`${path}/stop`, { text: 'The replay is stopping.' }).then(replay.reload)}
              />
            </>
          ) : (
            <>
              {endOf(found, noun)} {noun === 'task' && <a href={at(['work'], { list: 'tasks' })}>View tasks</a>}{' '}
              <button type="button" class="small" onClick={() => setQuery({ replay: undefined, of: undefined })}>
                Hide
              </button>
            </>
          )
        }
      </WithData>
    </div>
  );
}

interface Outcome extends Pick<BackgroundReplay, 'selected' | 'redriven' | 'refused' | 'canary' | 'why'> {
  readonly refusals: Report['refused'];
  readonly stopped?: string | undefined;
}

function endOf({ selected, redriven, refused, refusals, canary, stopped, why }: Outcome, noun: string): string {
  const bad = refused === 0 ? '' : ` ${refused} refused: ${refusals[0]?.why ?? 'see the command muster replay show'}`;
  if (stopped === undefined) return `${count(redriven, noun)} replayed.${bad}`;
  const failed = canary?.failed ?? 0;
  const cause = stopped === 'canary' && failed > 0 ? `${count(failed, noun)} failed again` : why;
  const left = selected - redriven - refused;
  return `Stopped after ${redriven}${cause === undefined ? '' : `: ${cause}`}. ${left} left unchanged.${bad}`;
}

interface AmountProps {
  readonly label: string;
  readonly value: number;
  readonly max: number;
  readonly set: (value: number) => void;
  readonly shortcut?: string;
}

function Amount({ label, value, max, set, shortcut }: AmountProps) {
  // Keep the raw input until blur: the field may be empty while the user changes 50 to 20.
  const [typed, setTyped] = useState<string | undefined>(undefined);
  return (
    <input
      type="number"
      class="inline"
      aria-label={label}
      min="1"
      max={max}
      value={typed ?? value}
      data-key={shortcut}
      onInput={({ currentTarget: field }) => {
        setTyped(field.value);
        set(Math.max(1, Math.min(max, Math.floor(field.valueAsNumber) || 1)));
      }}
      onBlur={() => setTyped(undefined)}
    />
  );
}

/** Groups identical lines, because a plan for thousands of dead letters has only a few distinct ones. */
function PlanTable({ plan: { letters } }: { readonly plan: Plan }) {
  const kinds = new Map<string, { readonly says: string; readonly notes: readonly string[]; number: number }>();
  for (const { letter, says, notes } of letters) {
    const text = says.replaceAll(letter, 'the task');
    const key = JSON.stringify([text, notes]);
    const known = kinds.get(key);
    if (known === undefined) kinds.set(key, { says: text, notes, number: 1 });
    else known.number += 1;
  }
  return (
    <ul class="answer">
      {[...kinds].slice(0, 10).map(([key, { says, notes, number }]) => (
        <li key={key}>
          {number > 1 && <b>{number.toLocaleString('en')} × </b>}
          {[says, ...notes].join('; ')}
        </li>
      ))}
      {kinds.size > 10 && <li>and {kinds.size - 10} other kinds</li>}
    </ul>
  );
}
