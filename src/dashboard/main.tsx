// The dashboard's entry point: the navigation bar, screen selection and sign-in.
import { type ComponentType, render } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { CallerInfo } from '../features/access/contract.js';
import { caller, get, key, signInReason } from './api.js';
import { ApprovalCount } from './approvals/count.js';
import { Approvals } from './approvals/inbox.js';
import { Charts } from './charts/screen.js';
import { ExecutionScreen } from './execution/screen.js';
import { Failures } from './failures.js';
import { Fleet } from './fleet.js';
import { KEYS, listenToKeys } from './keys.js';
import { type Connection, connection, disconnectedAt, reconnect, type Subscription, setSubscription } from './live.js';
import { Now } from './now.js';
import './base.css';
import { formatTime, Question } from './components.js';
import { address, at, followLinks, go } from './router.js';
import { Sessions, VoteScreen } from './sessions.js';
import { SignIn } from './sign-in/form.js';
import { endSession, resumeSession } from './sign-in/session.js';
import { Submit } from './submit.js';
import { Thread } from './threads/thread.js';
import { Threads } from './threads/threads.js';
import { SearchBox } from './work/search-box.js';
import { Work } from './work/work.js';

interface Screen {
  readonly title: string;
  readonly show: ComponentType;
  /** The events that trigger a reload. */
  readonly subscription: Subscription;
  /** The navigation item that this screen belongs to, if it has none of its own. */
  readonly under?: string;
  /** Shown if the URL has no id. */
  readonly list?: ComponentType;
}

const WORK = ['task.*', 'run.*', 'workflow.#'];
/** Not all events: some report API requests, including the dashboard's own. */
const FLEET = ['task.*', 'agent.*', 'queue.*', 'breaker.*', 'limit.*', 'lock.*', 'schedule.*', 'bus.*', 'store.*'];
const GROUP = ['session.*', 'finding.*', 'hypothesis.*', 'agent.action.*', 'agent.collab.*', 'vote.*'];
const THREADS = ['thread.*', 'agent.message.*'];

/** Keyed by the first path segment. Screens without `under` appear in the navigation bar, in this order. */
const SCREENS: Readonly<Record<string, Screen>> = {
  '': { title: 'Now', show: Now, subscription: { pattern: [...FLEET, 'letter.*', 'vote.*', 'agent.action.*'] } },
  work: { title: 'Work', show: Work, subscription: { pattern: WORK } },
  approvals: { title: 'Approvals', show: Approvals, subscription: { pattern: [...WORK, 'agent.action.*'] } },
  failures: {
    title: 'Failures',
    show: Failures,
    subscription: { pattern: ['letter.*', 'task.dead', 'task.redriven'] },
  },
  charts: { title: 'Charts', show: Charts, subscription: { pattern: ['store.*'] } },
  fleet: { title: 'Fleet', show: Fleet, subscription: { pattern: FLEET } },
  sessions: { title: 'Sessions', show: Sessions, subscription: { pattern: GROUP } },
  threads: { title: 'Threads', show: Thread, subscription: { pattern: THREADS }, under: 'sessions', list: Threads },
  votes: { title: 'Vote', show: VoteScreen, subscription: { pattern: ['vote.*'] }, under: 'sessions', list: Sessions },
  runs: { title: 'Execution', show: ExecutionScreen, subscription: { pattern: WORK }, under: 'work', list: Work },
  submit: { title: 'New task', show: Submit, subscription: { pattern: ['agent.*'] }, under: 'work' },
};
const NAV_ITEMS = Object.entries(SCREENS).filter(([, { under }]) => under === undefined);

/** The last visited URL of each list, with its filters. Esc returns there. */
const lists = new Map<string, string>();

function Dashboard() {
  const { path, query } = address.value;
  const [name = '', id] = path;
  const screen = Object.hasOwn(SCREENS, name) ? SCREENS[name] : undefined;
  const Screen = id === undefined ? (screen?.list ?? screen?.show) : screen?.show;
  const main = useRef<HTMLElement>(null);
  const shown = useRef<string | undefined>(undefined);
  // A run's screen ignores the events of other runs.
  const run = name === 'runs' ? id?.split('.', 1)[0] : undefined;
  const reason = signInReason.value;
  const isLive = connection.value === 'live';
  useEffect(() => {
    const show = (found?: CallerInfo): void => {
      caller.value = found;
    };
    // If this fails, the screen's own request shows the error.
    get<CallerInfo>('/api/v1/me').then(show, () => show());
  }, [key.value, isLive]);
  useEffect(() => {
    document.title = `${screen?.title ?? 'Not found'} · Muster`;
  }, [screen, id === undefined]);
  useEffect(() => {
    if (screen !== undefined) setSubscription({ ...screen.subscription, ...(run !== undefined && { run }) });
  }, [screen, run]);
  useEffect(() => {
    if (id === undefined) lists.set(name, at(path) + (query.size === 0 ? '' : `?${query}`));
    // Move the focus, so that keyboard and screen reader users continue in the new screen.
    const isFirst = shown.current === undefined;
    if (!isFirst && (shown.current !== name || document.activeElement === document.body))
      main.current?.focus({ preventScroll: true });
    shown.current = name;
  }, [address.value]);
  return (
    <>
      <Bar place={screen?.under ?? name} />
      <main ref={main} tabIndex={-1}>
        {reason === undefined && <DisconnectedBanner />}
        {reason !== undefined ? <SignIn reason={reason} /> : Screen === undefined ? <NotFound /> : <Screen />}
      </main>
      <Question />
      <ShortcutsDialog />
    </>
  );
}

const CONNECTION_LABELS: Readonly<Record<Connection, string>> = {
  connecting: 'connecting',
  live: 'live',
  polling: 'every 5 s',
  away: 'not connected',
};

function Bar({ place }: { readonly place: string }) {
  return (
    <header>
      <a class="brand" href={at([])}>
        Muster
      </a>
      <nav aria-label="Screens">
        {NAV_ITEMS.map(([name, { title }]) => (
          <a key={name} href={at(name === '' ? [] : [name])} aria-current={name === place ? 'page' : undefined}>
            {title}
            {name === 'approvals' && <ApprovalCount />}
          </a>
        ))}
      </nav>
      <SearchBox />
      {signInReason.value === undefined && (
        <span class={`connection ${connection.value}`} role="status">
          {CONNECTION_LABELS[connection.value]}
        </span>
      )}
      {key.value !== undefined && (
        <span class="soft">
          {caller.value !== undefined && `${caller.value.label ?? caller.value.name}, ${caller.value.role} `}
          <button type="button" class="small" onClick={endSession}>
            Sign out
          </button>
        </span>
      )}
    </header>
  );
}

/** Stale data stays on screen while the API is unreachable, so this banner shows its age. */
function DisconnectedBanner() {
  const since = disconnectedAt.value;
  if (since === undefined) return null;
  return (
    <p class="away" role="alert">
      Not up to date since {formatTime(since)}. The Muster API is not responding; the dashboard will reconnect
      automatically.
    </p>
  );
}

const NotFound = () => (
  <>
    <h1>Screen not found.</h1>
    <p>
      <a href={at([])}>Back to the overview</a>
    </p>
  </>
);

function ShortcutsDialog() {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isFirst, setFirst] = useState(true);
  useEffect(() => {
    if (!isFirst) return;
    setFirst(false);
    listenToKeys({
      ...Object.fromEntries(NAV_ITEMS.map(([name], i) => [`${i + 1}`, () => go(at(name === '' ? [] : [name]))])),
      '/': () => document.getElementById('find')?.focus(),
      '?': () => dialog.current?.showModal(),
      Escape() {
        const [name = '', id] = address.value.path;
        const list = lists.has(name) ? name : (SCREENS[name]?.under ?? name);
        if (id !== undefined) go(lists.get(list) ?? at([list]));
      },
    });
  }, [isFirst]);
  return (
    <dialog ref={dialog} aria-labelledby="keys">
      <h2 id="keys">Keyboard shortcuts</h2>
      <dl>
        {KEYS.map(([name, effect]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{effect}</dd>
          </div>
        ))}
      </dl>
      <form method="dialog">
        <button type="submit">Close</button>
      </form>
    </dialog>
  );
}

followLinks();
// Not a top-level await: the chunk that it loads may import from this one.
void resumeSession().then(() => {
  reconnect();
  render(<Dashboard />, document.body);
});
