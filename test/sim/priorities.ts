// Plans with random priorities, routes and fan-outs, and the checks of the two rules of delivery: a ready task waits in
// one place, and no task starts while a more urgent one is ready for the same agent.

import type { Client } from '../../src/app/client/client.js';
import type { OutgoingMessage } from '../../src/base/bus/port.js';
import { capability } from '../../src/index.js';
import type { Violation } from '../../src/interfaces/testing/simulation/check.js';
import { drawFaults, FAULT_KINDS } from '../../src/interfaces/testing/simulation/faults.js';
import type { Self, SimulatedAgent } from '../../src/interfaces/testing/simulation/fleet.js';
import type { Entry, EntryOf } from '../../src/interfaces/testing/simulation/history.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { Operation } from '../../src/interfaces/testing/simulation/simulate.js';
import { NO_LATENCY } from '../../src/interfaces/testing/simulation/wire.js';
import type { SimulatedWorld } from '../../src/interfaces/testing/simulation/world.js';
import type { CheckedPlan } from './checked-plan.js';

const CAPABILITIES = ['read', 'write'];
const TAGS: Readonly<Record<string, readonly string[]>> = { ann: ['eu'], ben: ['eu', 'gpu'], cat: [] };
/** The tasks that need an agent would never end without it. */
const KINDS = FAULT_KINDS.filter((kind) => kind !== 'gone');
const TARGETS = ['manager-1', 'manager-2', 'agent-1', 'agent-2', 'agent-3', 'client-1'];
/** By then, every fault has ended and every lease has expired. A fault may delay any task, so order counts from here. */
const RECOVERED_MS = 60_000;
/** The least number of more urgent starts after which a class is owed a turn (docs/reference/tasks.md). */
const OWED_AFTER = 10;
/** A task that starts this soon after another was already on its way. Every task runs for longer. */
const IN_FLIGHT_MS = 500;

interface Terms {
  readonly capability: string;
  readonly priority: number;
  readonly parameters: { readonly ms: number; readonly fails: boolean };
  readonly requires?: readonly string[];
  readonly route?: 'least-connections';
  readonly assigned_to?: string;
  readonly limits?: readonly string[];
}

const ROUTES: readonly Partial<Terms>[] = [
  {},
  {},
  { route: 'least-connections' },
  { requires: ['eu'] },
  { requires: ['gpu'] },
  { assigned_to: 'ann' },
  { limits: ['api'] },
];

/** The tasks of one operation share a few routes, as in a real program. */
function drawTerms(chance: Chance): Terms[] {
  const routes = Array.from({ length: chance.from(1, 3) }, () => chance.one(ROUTES));
  return Array.from({ length: chance.from(4, 16) }, () => ({
    capability: chance.one(CAPABILITIES),
    priority: chance.one([0, 1, 2, 2, 2, 3]),
    parameters: { ms: chance.from(1000, 2500), fails: chance.hit(0.1) },
    ...chance.one(routes),
  }));
}

const specOf = ({ priority, ...terms }: Terms) => ({
  ...terms,
  priority: `P${priority}`,
  retry: { max_attempts: 3, base_ms: 200 },
});

type Entrance = (client: Client, id: string, tasks: ReadonlyMap<string, Terms>) => Promise<unknown>;

const asRun =
  (after: readonly object[], extra: object): Entrance =>
  (client, id, tasks) => {
    const specs = [...tasks].map(([task, terms]) => ({ key: task.split('.')[1], ...specOf(terms), ...extra }));
    return client.run({ id, tasks: [...after, ...specs] } as Parameters<Client['run']>[0]);
  };
const ROOT = { key: 'root', capability: 'read', priority: 'P0', parameters: { ms: 1000, fails: false } };

/** By the separator of the ids of their tasks. */
const ENTRANCES: Readonly<Record<string, readonly ['.' | '-', Entrance]>> = {
  'a run of': ['.', asRun([], {})],
  'a fan-out to': ['.', asRun([ROOT], { after: ['root'] })],
  'a delayed run of': ['.', asRun([], { delay_ms: 700 })],
  publish: [
    '-',
    async ({ instance }, _, tasks) => {
      for (const [id, terms] of tasks) {
        const body = Buffer.from(JSON.stringify({ id, ...specOf(terms) }));
        const routingKey = `task.${terms.capability}.p${terms.priority}`;
        await instance.ports.bus.publish({ exchange: 'sim.task', routingKey, messageId: id, body });
      }
    },
  ],
};

export function priorityPlan(seed: number): CheckedPlan {
  const chance = Chance.of(seed, 'priorities');
  const faults = drawFaults(chance, { count: chance.one([0, 1, 3, 6]), untilMs: 5000, kinds: KINDS, targets: TARGETS });
  const termsOf = new Map<string, Terms>();
  const drawOperation = (id: string, at: number): Operation => {
    const [text, [separator, enter]] = chance.one(Object.entries(ENTRANCES));
    const tasks = new Map(drawTerms(chance).map((terms, n) => [`${id}${separator}t${n}`, terms]));
    for (const [task, terms] of tasks) termsOf.set(task, terms);
    const perform = async (client: Client) => {
      await client.limits.set('api', { concurrency: 2 });
      await enter(client, id, tasks);
      return [...tasks.keys()];
    };
    return { id, at, client: 1, text: `${text} ${tasks.size} tasks`, perform };
  };
  const orderedFrom = faults.length === 0 ? 0 : RECOVERED_MS;
  const operations = [...new Set([0, orderedFrom])].flatMap((from) =>
    Array.from({ length: chance.from(1, 2) }, (_, n) =>
      drawOperation(`op-${from}-${n}`, from + chance.from(1500, 5000)),
    ),
  );
  const release = chance.hit(0.3) ? { release: 'v1' } : {};
  const agents = Object.entries(TAGS).map(
    ([id, tags]): SimulatedAgent => ({ id, offers, options: { tags, concurrency: chance.from(1, 3), ...release } }),
  );
  const latency = chance.one([NO_LATENCY, { share: 0.3, mostMs: 5 }]);
  const places = new Places(faults.length === 0);
  const overtaking = new Overtaking(termsOf, orderedFrom, latency === NO_LATENCY ? 5 : 300);
  return {
    seed,
    agents,
    operations,
    faults,
    latency,
    drainMs: 400_000,
    watch: (world) => places.watch(world),
    check: ({ entries }) => [
      ...places.violations.values(),
      ...overtaking.violationsIn(entries),
      ...refusals(entries, orderedFrom),
    ],
  };
}

/** Without its tasks, a plan would pass every check. */
const refusals = (entries: readonly Entry[], from: number): Violation[] =>
  entries.flatMap((entry) =>
    entry.what === 'answered' && entry.code !== undefined && entry.at >= from
      ? { rule: 'accepted without faults', task: entry.operation, text: entry.code }
      : [],
  );

const offers = (self: Self) =>
  CAPABILITIES.map((name) =>
    capability(name).handle(async (input, { attempt }) => {
      const { ms, fails } = input as Terms['parameters'];
      await self.sleep(ms);
      if (fails && attempt === 1) throw new Error('it broke');
    }),
  );

/** Looks into the lists and queues several times a second. */
class Places {
  /** By their text, since a violation usually lasts. */
  readonly violations = new Map<string, Violation>();
  /** A fault may duplicate a message, and a duplicate may outlast the move of its task to a list. */
  readonly #hasNoDuplicates: boolean;

  constructor(hasNoDuplicates: boolean) {
    this.#hasNoDuplicates = hasNoDuplicates;
  }

  watch(world: SimulatedWorld): void {
    if (world.server.hasUnfinishedTask()) this.#look(world);
    world.time.after(170, () => this.watch(world));
  }

  #fail(task: string, text: string): void {
    this.violations.set(`${task} ${text}`, { rule: 'one place', task, text });
  }

  #look({ data, server, memory: { broker } }: SimulatedWorld): void {
    const prefix = data.keys.pickList('');
    const lists = server.keyspace.keys().filter((key) => key.startsWith(prefix));
    const entries = lists.flatMap((key) => data.entries(key).map(({ member }) => [member, key] as const));
    const queues = broker.depths().filter(({ queue, ready }) => ready > 0 && /^sim\.(task|inbox|retry)\b/.test(queue));
    const messages = queues.flatMap(({ queue }) => broker.messagesIn(queue));
    for (const [id, key] of entries) {
      const { state, listed_in: list } = data.task(id);
      if (state !== 'ready' || key !== prefix + list) this.#fail(id, `it is ${state}, with a stray entry in ${key}`);
    }
    for (const id of server.tasksIn('ready')) {
      const { listed_in: list, withheld_by } = data.task(id);
      const entryCount = entries.filter(([member]) => member === id).length;
      if (entryCount !== (list === undefined ? 0 : 1)) this.#fail(id, `it has ${entryCount} entries`);
      // The message of a published task stays in its queue until an agent reads it.
      const own = messages.filter((message) => message.messageId === id && isFromStore(message));
      if (this.#hasNoDuplicates && entryCount + own.length > 1) this.#fail(id, 'it has an entry and a message');
      if (!withheld_by && list === undefined && data.task(id).attempt)
        this.#fail(id, 'it has started, and is not listed');
    }
    for (const { messageId = '', headers } of messages)
      if (headers?.['x-muster-attempt'] !== undefined) this.#fail(messageId, 'a later attempt has a message');
  }
}

const isFromStore = ({ appId }: Pick<OutgoingMessage, 'appId'>): boolean => appId === 'muster';

interface Wait {
  readonly task: string;
  readonly since: Entry;
  /** The agents on which the task has failed, and which it avoids for a while. */
  readonly failedOn: readonly string[];
  until: number;
}

class Overtaking {
  readonly #termsOf: ReadonlyMap<string, Terms>;
  readonly #from: number;
  /** How long an agent may take to learn of a task. */
  readonly #noticeMs: number;

  constructor(termsOf: ReadonlyMap<string, Terms>, from: number, noticeMs: number) {
    this.#termsOf = termsOf;
    this.#from = from;
    this.#noticeMs = noticeMs;
  }

  violationsIn(history: readonly Entry[]): Violation[] {
    const entries = withoutDeclined(history);
    const waits = waitsIn(entries);
    /** By agent: the classes that it has started. */
    const started = new Map<string, number[]>();
    return entries.flatMap((entry) => {
      if (entry.what !== 'moved' || entry.to !== 'running') return [];
      const agent = agentOf(entry);
      const priority = this.#termsOf.get(entry.task)?.priority ?? 0;
      const before = started.getOrInsert(agent, []);
      const passed = before.slice(before.lastIndexOf(priority) + 1).filter((other) => other < priority).length;
      before.push(priority);
      if (entry.at < this.#from || passed >= OWED_AFTER) return [];
      const own = waits.findLast(({ task, since }) => task === entry.task && since.at <= entry.at);
      const overtaken = waits.find((wait) => this.#isOvertaken(wait, entry, own?.since ?? entry, priority));
      if (overtaken === undefined) return [];
      const text = `it started on ${agent} at ${entry.at}, and ${overtaken.task} was ready since ${overtaken.since.at}`;
      return { rule: 'urgent first', task: entry.task, text };
    });
  }

  #isOvertaken(
    { task, since, until, failedOn }: Wait,
    start: EntryOf<'moved'>,
    ready: Entry,
    priority: number,
  ): boolean {
    const terms = this.#termsOf.get(task);
    const agent = agentOf(start);
    if (terms === undefined || terms.priority >= priority || until <= start.at + IN_FLIGHT_MS) return false;
    const fits =
      (terms.assigned_to ?? agent) === agent && (terms.requires ?? []).every((tag) => TAGS[agent]!.includes(tag));
    const isSameFanOut = task.split('.')[0] === start.task.split('.')[0] && since.at === ready.at;
    return fits && !failedOn.includes(agent) && (isSameFanOut || since.at + this.#noticeMs <= start.at);
  }
}

const agentOf = ({ holder }: EntryOf<'moved'>): string => holder.split('-')[0]!;

/** A task that an agent is granted and gives back has not started, and has not ceased to wait. */
function withoutDeclined(entries: readonly Entry[]): Entry[] {
  const grantOf = ({ task, token }: { task: string; token: number }): string => `${task} ${token}`;
  const handled = new Set(entries.flatMap((entry) => (entry.what === 'handled' ? grantOf(entry) : [])));
  return entries.flatMap((entry) => {
    if (entry.what !== 'moved' || handled.has(grantOf(entry))) return entry;
    if (entry.to === 'running') return entry.from === 'ready' ? [] : { ...entry, to: 'ready' };
    return entry.from === 'running' && entry.to === 'ready' ? [] : entry;
  });
}

/** Each period in which a task was ready. */
function waitsIn(entries: readonly Entry[]): Wait[] {
  const waits: Wait[] = [];
  const open = new Map<string, Wait>();
  const failedOn = new Map<string, readonly string[]>();
  for (const entry of entries) {
    if (entry.what !== 'stored' && entry.what !== 'moved') continue;
    const { task } = entry;
    if (open.has(task)) open.get(task)!.until = entry.at;
    open.delete(task);
    if (entry.what === 'moved' && entry.from === 'running')
      failedOn.set(task, [...(failedOn.get(task) ?? []), agentOf(entry)]);
    if ((entry.what === 'stored' ? entry.state : entry.to) !== 'ready') continue;
    waits.push({ task, since: entry, failedOn: failedOn.get(task) ?? [], until: Number.POSITIVE_INFINITY });
    open.set(task, waits.at(-1)!);
  }
  return waits;
}
