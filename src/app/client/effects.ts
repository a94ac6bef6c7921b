// What each method of the client does when a handler calls it. of-handler.ts acts on these tables.
//
// Invariant: every method is classified. The compiler requires an entry for each method in the tables of arguments.ts.

import { propertyOf } from '../../base/errors/record.js';
import type { ARITIES } from './arguments.js';

/** A write that Muster records, so that it takes effect once however often the handler runs. */
export interface Write {
  /** The position of the options. */
  readonly options?: number;
  /** The option with which the store recognizes a repetition. */
  readonly key?: 'idempotencyKey' | 'idempotency_key';
  /** The first argument is a capability, topic or agent. Calls for different ones are never mistaken for each other. */
  readonly isAddressed?: true;
  /** See CallSpec. */
  readonly isRequest?: true;
  /** What identifies the first argument. Default: its name if it is an address, and otherwise its id or its JSON. */
  readonly subject?: (argument: unknown) => unknown;
  /** 'task' and 'run': the handle of new work. 'secret': an object whose `key` must not be stored. */
  readonly returns?: 'task' | 'run' | 'secret';
}

export type Effect =
  | Write
  /** It changes nothing, or only what ends with the attempt or the process. */
  | 'read'
  /** The feature records it through `Calls`, because its result has methods or its store needs the first author. */
  | 'self-recorded'
  /** It holds a resource while it runs the function that it gets. */
  | 'section'
  /** Its own database records it. */
  | 'transaction'
  /** It returns an asynchronous iterator. */
  | 'stream'
  /** It is synchronous, or belongs to the engine. */
  | 'local';

type Effects<Methods> = { readonly [Name in keyof Methods]: Effect };

export const nameOf = (named: unknown): unknown => propertyOf(named, 'name') ?? named;
const conversationOf = (given: unknown) => ({ ...Object(given), workflow: nameOf(propertyOf(given, 'workflow')) });

const WRITE: Write = {};
const REQUEST: Write = { options: 3, isAddressed: true, isRequest: true };

export const CLIENT_EFFECTS: Effects<typeof ARITIES.client> = {
  onBehalfOf: 'local',
  submit: { options: 2, key: 'idempotencyKey', isAddressed: true, returns: 'task' },
  run: { options: 0, key: 'idempotency_key', returns: 'run' },
  result: 'read',
  outcome: 'read',
  stream: 'stream',
  logs: 'stream',
  streamToken: 'read',
  streamResponse: 'read',
  runOutcome: 'read',
  cancel: WRITE,
  erase: WRITE,
  skip: WRITE,
  complete: WRITE,
  setPriority: WRITE,
  cancelRun: WRITE,
  approve: WRITE,
  refuse: WRITE,
  approvals: 'read',
  costs: 'read',
  task: 'read',
  tasks: 'read',
  getReadyTasks: 'read',
  tree: 'read',
  history: 'read',
  runState: 'read',
  agents: 'read',
  request: REQUEST,
  ask: REQUEST,
  gather: REQUEST,
  broadcast: { options: 2, isAddressed: true },
  publish: { options: 2, isAddressed: true },
  transaction: 'transaction',
  subscribe: 'read',
  breaker: 'section',
  close: 'local',
};

export const FEATURE_EFFECTS: {
  readonly [Name in keyof typeof ARITIES.features]: Effects<(typeof ARITIES.features)[Name]>;
} = {
  schedules: {
    add: WRITE,
    get: 'read',
    moments: 'read',
    list: 'read',
    pause: WRITE,
    resume: WRITE,
    run: { options: 1, key: 'idempotencyKey', isAddressed: true, returns: 'task' },
    remove: WRITE,
  },
  limits: { set: WRITE, get: 'read', list: 'read', clear: WRITE, pause: WRITE, resume: WRITE },
  backlog: { cancel: WRITE, move: WRITE, runNow: WRITE },
  deadLetters: { list: 'read', replay: WRITE, discard: WRITE },
  queues: { pause: WRITE, resume: WRITE },
  locks: { acquire: 'section', get: 'read', list: 'read', free: WRITE },
  threads: {
    open: 'self-recorded',
    get: 'read',
    list: 'read',
    unread: 'read',
    listen: 'read',
    send: 'self-recorded',
    read: 'self-recorded',
    close: 'self-recorded',
  },
  conversations: { list: 'read', get: 'read', delete: WRITE },
  artifacts: { list: 'read', get: 'read', read: 'read', bytes: 'read' },
  triggers: { set: WRITE, get: 'read', list: 'read', test: 'read', resume: WRITE, remove: WRITE },
  notifications: { set: WRITE, list: 'read', remove: WRITE, test: WRITE },
  releases: { list: 'read', get: 'read', promote: WRITE, rollback: WRITE, move: WRITE },
  autonomy: { shares: 'read', allow: WRITE, forbid: WRITE, rules: 'read', routing: 'read', route: WRITE, wrong: WRITE },
  workflows: {
    createWorkflow: WRITE,
    getState: 'read',
    list: 'read',
    steps: 'read',
    step: 'read',
    updateState: WRITE,
    checkpoint: WRITE,
    restoreCheckpoint: WRITE,
    fork: { options: 2, key: 'idempotencyKey', returns: 'task' },
    pause: WRITE,
    resume: WRITE,
    send: { options: 3 },
    post: { options: 3, key: 'idempotencyKey' },
    postOrStart: { options: 3, key: 'idempotencyKey', subject: conversationOf },
  },
  coordination: { sync: 'self-recorded', split: 'self-recorded', merge: 'local' },
  tenants: { create: { returns: 'secret' }, set: WRITE, get: 'read', list: 'read' },
  budgets: { get: 'read', raise: WRITE },
  handoffs: {
    list: 'read',
    accept: 'self-recorded',
    decline: 'self-recorded',
    closeExpired: 'local',
    give: 'local',
    ask: 'local',
  },
  votes: {
    open: 'self-recorded',
    cast: 'self-recorded',
    get: 'read',
    answer: 'read',
    result: 'read',
    list: 'read',
    waiting: 'read',
  },
  sessions: { start: 'self-recorded', join: 'self-recorded', get: 'read', list: 'read', at: 'local' },
};
