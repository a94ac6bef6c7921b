// Checks the arguments of every method of the client and its features.
//
// Invariant: no method silently ignores an object of options. A `transaction` is joined or refused, and options behind
// the last parameter are refused, as is a promise in place of the first argument.
// The compiler requires each method, with its number of parameters, in the tables.

import { types } from 'node:util';
import { refuseTransaction } from '../../base/validation/options.js';
import { refusePromise } from '../../base/validation/promises.js';
import { refuseOptions } from '../../base/validation/surplus.js';

type Method = (...args: never[]) => unknown;
type MethodName<T> = { [Name in keyof T]: T[Name] extends Method ? Name : never }[keyof T & string];
type Arity<T> = T extends { (...args: infer First): unknown; (...args: infer Last): unknown }
  ? Required<First | Last>['length']
  : never;
type Arities<T> = { readonly [Name in MethodName<T>]: Arity<T[Name]> };
type Feature<Client> = Exclude<
  keyof Client & string,
  MethodName<Client> | 'callerContext' | 'direct' | 'identity' | 'instance'
>;
interface Tables<Client> {
  readonly client: Arities<Client>;
  readonly features: { readonly [Name in Feature<Client>]: Arities<Client[Name]> };
}

/** These take a `transaction` in their last parameter. */
const JOINING = ['client.submit', 'client.publish', 'workflows.send', 'workflows.post'];

const CLIENT = {
  onBehalfOf: 4,
  submit: 3,
  run: 1,
  result: 2,
  outcome: 2,
  stream: 2,
  logs: 2,
  streamToken: 2,
  streamResponse: 2,
  runOutcome: 2,
  cancel: 2,
  erase: 2,
  skip: 2,
  complete: 3,
  setPriority: 2,
  cancelRun: 1,
  approve: 2,
  refuse: 2,
  approvals: 1,
  costs: 1,
  task: 1,
  tasks: 1,
  getReadyTasks: 1,
  tree: 1,
  history: 1,
  runState: 1,
  agents: 1,
  request: 4,
  ask: 4,
  gather: 4,
  broadcast: 3,
  publish: 3,
  transaction: 3,
  subscribe: 3,
  breaker: 3,
  close: 0,
} as const;

const FEATURES = {
  schedules: { add: 2, get: 1, moments: 2, list: 1, pause: 1, resume: 1, run: 2, remove: 1 },
  limits: { set: 2, get: 1, list: 0, clear: 1, pause: 2, resume: 1 },
  backlog: { cancel: 2, move: 3, runNow: 2 },
  deadLetters: { list: 1, replay: 2, discard: 2 },
  queues: { pause: 2, resume: 1 },
  locks: { acquire: 3, get: 1, list: 1, free: 2 },
  threads: { open: 2, get: 1, list: 1, unread: 1, listen: 1, send: 3, read: 1, close: 1 },
  conversations: { list: 1, get: 2, delete: 2 },
  artifacts: { list: 1, get: 3, read: 1, bytes: 1 },
  triggers: { set: 2, get: 1, list: 0, test: 2, resume: 2, remove: 2 },
  notifications: { set: 2, list: 0, remove: 2, test: 1 },
  releases: { list: 0, get: 1, promote: 2, rollback: 2, move: 2 },
  autonomy: { shares: 1, allow: 2, forbid: 1, rules: 0, routing: 0, route: 2, wrong: 2 },
  workflows: {
    createWorkflow: 2,
    getState: 1,
    list: 1,
    steps: 2,
    step: 2,
    updateState: 3,
    checkpoint: 2,
    restoreCheckpoint: 2,
    fork: 3,
    pause: 1,
    resume: 1,
    send: 4,
    post: 4,
    postOrStart: 4,
  },
  coordination: { sync: 2, split: 3, merge: 2 },
  tenants: { create: 2, set: 2, get: 1, list: 0 },
  budgets: { get: 1, raise: 3 },
  handoffs: { list: 1, accept: 1, decline: 2, closeExpired: 1, give: 2, ask: 2 },
  votes: { open: 2, cast: 2, get: 1, answer: 1, result: 2, list: 1, waiting: 1 },
  sessions: { start: 2, join: 2, get: 1, list: 1, at: 1 },
} as const;

export const ARITIES = { client: CLIENT, features: FEATURES };

export const checkClientArguments = <Client extends object>(prototype: Client, tables: NoInfer<Tables<Client>>): void =>
  addChecks('client', prototype, tables.client);

/** Returns the same object. */
export function withCheckedArguments<T extends object>(name: keyof typeof FEATURES, feature: T): T {
  addChecks(name, feature, FEATURES[name]);
  return feature;
}

function addChecks(owner: string, target: object, arities: Readonly<Record<string, number>>): void {
  for (const [name, arity] of Object.entries(arities)) {
    const of = `${owner}.${name}`;
    const joinsAt = JOINING.includes(of) ? arity - 1 : undefined;
    const first = `The first argument of ${of}()`;
    const value = new Proxy(Reflect.get(target, name) as Method, {
      apply(method, self, args) {
        try {
          if (arity > 0) refusePromise(first, args[0]);
          for (const [i, argument] of args.entries()) {
            if (i !== joinsAt) refuseTransaction(of, argument);
            if (i >= arity) refuseOptions(of, argument);
          }
        } catch (error) {
          if (types.isAsyncFunction(method)) return Promise.reject(error);
          throw error;
        }
        return Reflect.apply(method, self, args);
      },
    });
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
}
