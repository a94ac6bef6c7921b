// The dashboard's entry point: the navigation bar, screen selection and sign-in.

import { type ComponentType, render } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { CallerInfo } from '../../core/access/contract.js';
import { caller, get, key, type Problem, signInReason } from './api.js';
import { ApprovalCount } from './approvals/count.js';
import { Approvals } from './approvals/inbox.js';
import { Charts } from './charts/screen.js';
import { Conversations } from './conversations/list.js';
import { ConversationScreen } from './conversations/screen.js';
import { ExecutionScreen } from './execution/screen.js';
import { Failures } from './failures.js';
import { Fleet } from './fleet.js';
import { KEYS, listenToKeys } from './keys.js';
import {
  type Connection,
  connection,
  disconnectedAt,
  onChange,
  reconnect,
  type Subscription,
  setSubscription,
} from './live.js';
import { Now } from './now.js';
import { ResultBar } from './result.js';
import './base.css';
import { ErrorMessage, formatTime, Question } from './components.js';
import { address, at, followLinks, go } from './router.js';
import { ScopeBar, ScopeName } from './scope/bar.js';
import { isScoped } from './scope/scope.js';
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
  /** It shows only work, so scoped credentials may use it, and it can be restricted to a tenant. */
  readonly isOfWork?: true;
}

const WORK = ['task.*', 'run.*', 'workflow.#'];
/** Not all events: some report API requests, including the dashboard's own. */
const FLEET = [
  'task.*',
  'agent.*',
  'queue.*',
  'breaker.*',
  'limit.*',
  'lock.*',
  'schedule.*',
  'bus.*',
  'store.*',
  'release.*',
];
const GROUP = ['session.*', 'finding.*', 'hypothesis.*', 'agent.action.*', 'agent.collab.*', 'vote.*'];
const THREADS = ['thread.*', 'agent.message.*'];

/** Keyed by the first path segment. Screens without `under` appear in the navigation bar, in this order. */
const SCREENS: Readonly<Record<string, Screen>> = {
  '': { title: 'Now', show: Now, subscription: { pattern: [...FLEET, 'letter.*', 'vote.*', 'agent.action.*'] } },
  work: { title: 'Work', show: Work, subscription: { pattern: WORK }, isOfWork: true },
  approvals: {
    title: 'Approvals',
    show: Approvals,
    subscription: { pattern: [...WORK, 'agent.action.*'] },
    isOfWork: true,
  },
  failures: {
    title: 'Failures',
    show: Failures,
    subscription: { pattern: ['letter.*', 'task.dead', 'task.redriven'] },
    isOfWork: true,
  },
  charts: { title: 'Charts', show: Charts, subscription: { pattern: ['store.*'] } },
  fleet: { title: 'Fleet', show: Fleet, subscription: { pattern: FLEET } },
  sessions: { title: 'Sessions', show: Sessions, subscription: { pattern: GROUP } },
  threads: { title: 'Threads', show: Thread, subscription: { pattern: THREADS }, under: 'sessions', list: Threads },
  votes: { title: 'Vote', show: VoteScreen, subscription: { pattern: ['vote.*'] }, under: 'sessions', list: Sessions },
  runs: {
    title: 'Execution',
    show: ExecutionScreen,
    subscription: { pattern: WORK },
    under: 'work',
    list: Work,
    isOfWork: true,
  },
  conversations: {
    title: 'Conversations',
    show: ConversationScreen,
    subscription: { pattern: WORK },
    under: 'work',
    list: Conversations,
    isOfWork: true,
  },
  submit: { title: 'New task', show: Submit, subscription: { pattern: ['agent.*'] }, under: 'work', isOfWork: true },
};
const isAllowed = ({ isOfWork }: Screen): boolean => isOfWork === true || !isScoped();
const navItems = () => Object.entries(SCREENS).filter(([, screen]) => screen.under === undefined && isAllowed(screen));

/** Loads the caller, whose scope decides which requests the screens may make. Returns why it is unknown. */
function useCaller(): string | undefined {
  const [problem, setProblem] = useState<string | undefined>(undefined);
  useEffect(() => {
    if (signInReason.value !== undefined) return;
    let isCurrent = true;
    const load = (): void =>
      void get<CallerInfo>('/api/v1/me').then(
        (found) => {
          if (!isCurrent) return;
          caller.value = found;
          setProblem(undefined);
        },
        (error: Problem) => isCurrent && setProblem(error.status === 401 ? undefined : error.message),
      );
    load();
    const stop = onChange(() => caller.value === undefined && load());
    return () => {
      isCurrent = false;
      stop();
    };
  }, [key.value, signInReason.value, connection.value === 'live']);
  return problem;
}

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
  const problem = useCaller();
  const isRefused = screen !== undefined && !isAllowed(screen);
  useEffect(() => {
    if (isRefused) go(at(['work']), { replace: true });
  }, [isRefused]);
  const hasScopeBar =
    screen?.isOfWork &&
    Screen !== ExecutionScreen &&
    Screen !== ConversationScreen &&
    (Screen !== Submit || caller.value?.scope?.tenants);
  const content = () => {
    if (reason !== undefined) return <SignIn reason={reason} />;
    if (caller.value === undefined) return problem !== undefined && <ErrorMessage>{problem}</ErrorMessage>;
    if (Screen === undefined) return <NotFound />;
    return (
      <>
        {hasScopeBar && <ScopeBar screen={name} />}
        {!isRefused && <Screen />}
        <ResultBar />
      </>
    );
  };
  useEffect(() => {
    document.title = `${screen?.title ?? 'Not found'} · Muster`;
  }, [screen, id === undefined]);
  useEffect(() => {
    if (screen !== undefined) setSubscription({ ...screen.subscription, ...(run !== undefined && { run }) });
  }, [screen, run]);
  useEffect(() => {
    if (id === undefined) lists.set(name, at(path, { tenant: undefined }) + (query.size === 0 ? '' : `?${query}`));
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
        {content()}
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
        {navItems().map(([name, { title }]) => (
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
          <ScopeName />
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

function goToItem(position: number): void {
  const [name] = navItems()[position] ?? [];
  if (name !== undefined) go(at(name === '' ? [] : [name]));
}

function ShortcutsDialog() {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    listenToKeys({
      ...Object.fromEntries(Array.from({ length: 9 }).map((_, i) => [`${i + 1}`, () => goToItem(i)])),
      '/': () => document.getElementById('find')?.focus(),
      '?': () => dialog.current?.showModal(),
      Escape() {
        const [name = '', id] = address.value.path;
        const list = lists.has(name) ? name : (SCREENS[name]?.under ?? name);
        if (id !== undefined) go(lists.get(list) ?? at([list]));
      },
    });
  }, []);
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
