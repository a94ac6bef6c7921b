// Generates random task store commands from a seed, guided by the store's state so that most of them have an effect.
// Used to test the scripts' invariants, and to compare the embedded server with Redis.

import type { PriorityClass } from '../../src/base/priority.js';
import { writeUses } from '../../src/core/policies/limits/uses.js';
import type { Settlement } from '../../src/core/queue/attempt/store.js';
import type { TaskDeath } from '../../src/core/queue/dead-letters/task-store.js';
import { DEFERRED_MS, MAX_CHECKS } from '../../src/core/queue/deliver/rules/outbox.js';
import type { NewRun, NewTask, SubmitContext } from '../../src/core/queue/submit/store.js';
import type { StoredState } from '../../src/core/queue/task/rules/states.js';
import type { FailureRule } from '../../src/core/tasks/contract.js';
import { backlogCommand } from './backlog-commands.js';
import type { Command, RunPart } from './store-commands.js';
import { carryOut, RETENTION_MS } from './store-commands.js';
import type { TaskModel } from './task-model.js';
import { type EmbeddedTasks, embeddedTasks } from './task-model.js';

/** A seeded pseudorandom number generator (mulberry32). */
export class Chance {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** In [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let t = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296;
  }

  below(n: number): number {
    return Math.floor(this.next() * n);
  }

  hit(probability: number): boolean {
    return this.next() < probability;
  }

  one<T>(from: readonly T[]): T {
    return from[this.below(from.length)]!;
  }

  some<T>(from: readonly T[], most: number): T[] {
    const left = [...from];
    const taken: T[] = [];
    for (let n = this.below(Math.min(most, left.length) + 1); n > 0; n--) {
      taken.push(...left.splice(this.below(left.length), 1));
    }
    return taken;
  }
}

/**
 * One step: time passes, or commands of one kind are sent together. `current` stands for a task's token at that time.
 */
export type Step = { readonly pass: number } | { readonly commands: readonly (Command | CurrentSettle)[] };
/** A settlement by the task's holder at execution time. */
interface CurrentSettle {
  readonly do: 'settleCurrent';
  readonly settlements: readonly (Omit<Settlement, 'token'> & { readonly token: number | 'current' })[];
}

export const SINGLES = ['s0', 's1', 's2', 's3', 's4', 's5', 's6', 's7', 's8', 's9'];
export const RUNS = ['r0', 'r1', 'r2', 'r3', 'r4'];
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
export const HOLDERS = ['ann-1', 'ben-1', 'bus:cat', 'bus:dan'];
export const OWNERS = ['client-1', 'client-2'];
export const WATCHERS = ['client-3', 'client-1'];
const LIMITS = ['model:a', 'b.c', 'model:B'];
const LOCKS = ['db:a', 'db:b', 'env:c ü'];
const CAPABILITIES = ['build', 'test'];
const RULES: readonly FailureRule[] = ['fail', 'skip', 'continue'];

/** A settlement's token is looked up at execution time, so that a shrunk sequence still settles something. */
export function resolve(command: Command | CurrentSettle, model: TaskModel): Command {
  if (command.do !== 'settleCurrent') return command;
  const settlements = command.settlements.map((settlement) => {
    const token = settlement.token === 'current' ? (model.tasks.get(settlement.id)?.token ?? 1) : settlement.token;
    return { ...settlement, token };
  });
  return { do: 'settle', settlements };
}

/** Runs random steps on a new embedded server. `look` gets the state after each command, and the one before it. */
export async function playRandom(
  seed: number,
  steps: number,
  look?: (model: TaskModel, before: TaskModel, command: Command, tasks: EmbeddedTasks) => unknown,
): Promise<EmbeddedTasks> {
  const chance = new Chance(seed);
  const tasks = await embeddedTasks({ retentionMs: RETENTION_MS });
  let model = await tasks.model();
  for (let i = 0; i < steps; i++) {
    const step = randomStep(chance, model);
    if ('pass' in step) {
      tasks.clock.advance(step.pass);
      model = { ...model, now: tasks.clock.now() };
      continue;
    }
    for (const given of step.commands) {
      const before = model;
      const command = resolve(given, before);
      await carryOut(tasks, command);
      model = await tasks.model();
      await look?.(model, before, command, tasks);
    }
  }
  return tasks;
}

export function randomStep(chance: Chance, model: TaskModel): Step {
  const draw = chance.next();
  const commands = (make: () => Command | CurrentSettle, most = 1): Step => ({
    commands: Array.from({ length: 1 + chance.below(most) }, make),
  });
  if (draw < 0.16)
    return { pass: chance.hit(0.04) ? 4_000_000 : chance.one([1, 1, 1, 5, 5, 50, 50, 1000, 2000, 2500]) };
  if (draw < 0.24) return commands(() => randomSubmit(chance, model), 3);
  if (draw < 0.3) return commands(() => randomRun(chance, model));
  if (draw < 0.34) return commands(() => randomAppend(chance, model));
  if (draw < 0.38) return commands(() => randomPick(chance, model), 3);
  if (draw < 0.52) return commands(() => randomClaim(chance, model), 4);
  if (draw < 0.72) return commands(() => randomSettle(chance, model));
  if (draw < 0.74) return commands(() => randomLimit(chance, model));
  if (draw < 0.75) {
    const stopping = [...model.stopping.keys()][0]?.split(' ')[0];
    const id = stopping ?? anyTask(chance, model, 'running');
    const token = chance.hit(0.9) ? (model.tasks.get(id)?.token ?? 1) : 1;
    return commands(() => ({ do: 'extend', id, token, ms: stopping ? 0 : chance.one([1, 40.6, 1000, 5000]) }));
  }
  if (draw < 0.765) {
    const id = anyTask(chance, model, 'running');
    const token = chance.hit(0.9) ? (model.tasks.get(id)?.token ?? 1) : 1;
    const key = chance.one(['pay', '#call:a', '__proto__', 'm\u0000il "ü"']);
    return commands(() => ({ do: 'once', id, token, key, ...maybe(chance, 'result', '{"n":1}', 0.6) }), 2);
  }
  if (draw < 0.77) {
    const id = anyTask(chance, model, 'running', 'suspended');
    const number = 1 + chance.below(2);
    const transfer = {
      capability: chance.one(CAPABILITIES),
      body: `{"id":"${id}"}`,
      ...maybe(chance, 'agent', 'ben', 0.4),
    };
    if (model.tasks.get(id)?.state === 'suspended' || chance.hit(0.4))
      return commands(() => ({
        do: 'answerHandoff',
        id,
        number,
        answer: '"b"',
        ...maybe(chance, 'transfer', transfer, 0.6),
      }));
    const token = chance.hit(0.9) ? (model.tasks.get(id)?.token ?? 1) : 1;
    const given = { ...transfer, answer: '"a"' };
    return commands(() => ({
      do: 'handOff',
      id,
      token,
      maxHandoffs: 2,
      request: '"r"',
      ...maybe(chance, 'transfer', given, 0.5),
    }));
  }
  if (draw < 0.78) {
    const token = model.tasks.get(anyTask(chance, model, 'running'))?.token ?? 1;
    const id = anyTask(chance, model, 'running');
    if (chance.hit(0.3)) {
      const full = { source: 'a2a:x', via: [...'abcdefgh'], ...maybe(chance, 'omitted', 9, 0.5) };
      const mark = chance.one([{ source: 'web:a/b","via":["ü\ud83d' }, { source: 'hook', via: ['r.a'] }, full]);
      return commands(() => ({ do: 'markUntrusted', id, token: model.tasks.get(id)?.token ?? 1, mark }));
    }
    if (chance.hit(0.3))
      return commands(() => ({ do: 'resetFailureCount', id, token: model.tasks.get(id)?.token ?? 1 }));
    if (chance.hit(0.3))
      return commands(() => ({ do: 'addToolError', id, token, line: `tool error in é: ${chance.below(3)}` }));
    return commands(() => ({
      do: 'progress',
      id,
      token,
      fraction: chance.below(5) / 4,
      ...maybe(chance, 'note', 'half way'),
    }));
  }
  if (draw < 0.81) return commands(() => randomCancel(chance, model));
  if (draw < 0.82) {
    if (chance.hit(0.15))
      return commands(() => ({
        do: 'forget',
        id: anyTask(chance, model),
        keys: ['#event:paid', '#approval:ship', '#call:a'],
      }));
    return commands(() => randomWaiting(chance, model), 2);
  }
  if (draw < 0.84)
    return commands(() => ({
      do: 'approve',
      id: anyTask(chance, model, 'blocked', 'suspended', 'running'),
      ...maybe(chance, 'key', chance.one(['ship', 'legal'])),
      ...maybe(chance, 'by', 'ann'),
      ...maybe(chance, 'data', { n: [1] }),
      ...maybe(chance, 'question', 'Ship "v1"?', 0.2),
      ...maybe(chance, 'risk', 0.25, 0.2),
      ...maybe(chance, 'refuse', true, 0.3),
      ...maybe(chance, 'note', 'a "good"\nreason 🐎 100%'),
    }));
  if (draw < 0.87) return commands(() => randomDispatched(chance, model));
  if (draw < 0.875)
    return commands(() => {
      const group = chance.one(['none 0 ready', ...model.backlogGroups]);
      return { do: 'restoreChecks', group, from: chance.one([0, 0, 1]), limit: chance.one([1, 100]) };
    });
  if (draw < 0.9) return commands(() => ({ do: 'due', limit: chance.one([1, 3, 100]) }));
  if (draw < 0.92) return commands(() => ({ do: 'release', limit: chance.one([1, 2, 100]), assigns: chance.hit(0.5) }));
  if (draw < 0.93) return commands(() => randomOpenings(chance));
  if (draw < 0.94) return commands(() => randomGates(chance, model), 1);
  if (draw < 0.95)
    return commands(() => ({ do: 'overdue', graceMs: chance.one([0, 1000]), limit: chance.one([1, 100]) }));
  if (draw < 0.965) {
    return commands(() => {
      const holder = chance.one(HOLDERS);
      const holding = [...(model.held.get(holder) ?? [])].filter(() => chance.hit(0.5));
      const heartbeat = maybe(chance, 'heartbeat', { holding, leaseMs: chance.one([1, 1000, 45_000]) }, 0.3);
      return { do: 'rescue', holder, maxLost: chance.one([0, 1, 5]), limit: 1000, ...heartbeat };
    });
  }
  if (draw < 0.967) return commands(() => ({ do: 'reserveDeadLetters', limit: chance.one([1, 3, 100]) }));
  if (draw < 0.97) return commands(() => ({ do: 'markDeadLettersPublished', deaths: randomDeaths(chance, model) }));
  if (draw < 0.985) return commands(() => randomRedrive(chance, model), 2);
  if (draw < 0.9865) return commands(() => randomReview(chance, model));
  if (draw < 0.988) return commands(() => ({ do: 'expire', limit: chance.one([1, 3, 100]) }));
  if (draw < 0.991) return commands(() => randomMend(chance, model));
  if (draw < 0.996) return commands(() => randomSchedule(chance, model));
  if (draw < 0.998) return commands(() => randomPulse(chance, model));
  const id = chance.hit(0.3) ? chance.one(RUNS) : anyTask(chance, model);
  return commands(() => ({ do: 'watch', id, watcher: chance.one(WATCHERS) }));
}

function randomReview(chance: Chance, model: TaskModel): Command {
  if (chance.hit(0.2)) return { do: 'review' };
  const drained = chance.hit(0.5) ? model.leftovers : [];
  return { do: 'review', purge: { before: model.now - chance.one([-1, 0, 1000]), dryRun: chance.hit(0.3), drained } };
}

/** Usually a task in one of these states; otherwise any task, or a nonexistent one. */
function anyTask(chance: Chance, model: TaskModel, ...states: StoredState[]): string {
  const fit = [...model.tasks.values()].filter((record) => states.includes(record.state)).map(({ task }) => task.id);
  if (fit.length > 0 && chance.hit(0.85)) return chance.one(fit);
  const all = [...model.tasks.keys(), 'r0.zz', 'never'];
  return chance.one(all);
}

function maybe<K extends string, V>(chance: Chance, key: K, value: V, probability = 0.2): { [k in K]?: V } {
  return chance.hit(probability) ? ({ [key]: value } as { [k in K]: V }) : {};
}

function randomTask(chance: Chance, model: TaskModel, id: string, dependencies: NewTask['dependencies']): NewTask {
  const now = model.now;
  const locks = chance.some(LOCKS, 3);
  const needsLocks = locks.length > 0 && chance.hit(0.3);
  return {
    id,
    capability: chance.one(CAPABILITIES),
    priority: chance.below(4) as PriorityClass,
    body: JSON.stringify({ id, parameters: { n: chance.below(3) } }),
    maxAttempts: 1 + chance.below(3),
    dependencies,
    requiresApproval: chance.hit(0.12),
    ...maybe(chance, 'timeoutMs', chance.one([50, 1500])),
    ...maybe(chance, 'notBefore', now + chance.one([-5, 0, 1, 1000]), 0.15),
    ...maybe(chance, 'deadlineAt', now + chance.one([0, 5, 1000, 3000, 4_000_000, 9_000_000]), 0.1),
    ...maybe(chance, 'assignedTo', 'ann', 0.1),
    ...maybe(chance, 'leastConnections', true, 0.1),
    ...(needsLocks ? { locks } : {}),
    ...maybe(chance, 'limit', randomUses(chance), 0.5),
    ...maybe(chance, 'tenant', chance.one(['acme', 'bits']), 0.6),
  };
}

const ordered = (chance: Chance, task: NewTask): NewTask => ({
  ...task,
  ...maybe(chance, 'orderKey', chance.one(['chat {1}', 'ü']), 0.25),
});

function randomContext(chance: Chance, run: string): SubmitContext {
  const traceparent = `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`;
  return {
    owner: chance.one([...OWNERS, '']),
    traceparent,
    root: chance.one([run, 'elsewhere']),
    hops: chance.below(3),
  };
}

function randomSubmit(chance: Chance, model: TaskModel): Command {
  // 'r0.a' is a task adopted from a message, so it is its own run despite its id.
  const id = chance.hit(0.85) ? chance.one(SINGLES) : chance.one(['r0.a', 'r1', 'r1.a', 'r2.x', 'r0.x']);
  const unique = {
    digest: chance.one(['u1', 'u2', 'u3']),
    until: chance.one(['started', 'finished', 'finished', 50, 2000] as const),
  };
  const debounce = { ms: chance.one([5, 1000]), ...maybe(chance, 'maxWaitMs', 1500, 0.5), tail: 1 };
  const claim = chance.hit(0.3) ? ({ digest: 'debounced', until: 'started', debounce } as const) : unique;
  const given = ordered(chance, randomTask(chance, model, id, []));
  const lineage =
    id < 's5'
      ? { labels: { id }, step: id, ...(id < 's2' && { parent: 'above', untrusted: { source: 'hook' } }) }
      : undefined;
  const task = { ...given, ...(lineage && { lineage }), ...maybe(chance, 'unique', claim, 0.5) };
  if (chance.hit(0.2)) task.hasMessage = true;
  if (task.hasMessage) task.publishedIn = 1;
  if (chance.hit(0.3)) task.fingerprint = chance.one(['f1', 'f2']);
  if (chance.hit(0.1)) task.startBy = model.now + chance.one([0, 1000, 4_000_000]);
  if (task.unique === claim && claim !== unique) delete task.notBefore;
  const plain = randomContext(chance, id.split('.')[0]!);
  const digest = chance.one(['d1', 'adopted']);
  const context = plain.hops === 0 ? plain : { ...plain, mergeDigest: digest };
  return { do: 'submit', task, context, digest, assigns: chance.hit(0.7) };
}

function randomDependencies(chance: Chance, keys: readonly string[]): NewTask['dependencies'] {
  // Input validation rejects a dependency that is listed twice with different rules (core/queue/submit/prepare.ts).
  return chance.some([...new Set(keys)], 3).map((key) => ({ key, rule: chance.one(RULES) }));
}

function randomRun(chance: Chance, model: TaskModel): Command {
  const open = [...model.runs].filter(([, record]) => record.state === 'open').map(([id]) => id);
  if (open.length > 0 && chance.hit(0.7)) return randomPart(chance, model, chance.one(open));
  const run = chance.one([...RUNS, ...SINGLES.slice(0, 1)]);
  const keys = KEYS.slice(0, 1 + chance.below(KEYS.length));
  const tasks = keys.map((key, i) =>
    randomTask(chance, model, `${run}.${key}`, randomDependencies(chance, keys.slice(0, i))),
  );
  const whole = chance.hit(0.75);
  // A run with order keys is stored in one call.
  const first = whole ? tasks.map((task) => ordered(chance, task)) : tasks.slice(0, chance.below(tasks.length + 1));
  const record: NewRun = {
    run,
    tasks: first,
    labels: chance.one<Record<string, string>>([{}, { team: 'core' }, { workflow_type: 'a/b "ü"' }]),
    digest: chance.one(['d1', 'd1', 'd2']),
    append: false,
    assigns: chance.hit(0.7),
  };
  const part: RunPart = { first: open.includes(run) || chance.hit(0.97), last: whole, total: tasks.length };
  return { do: 'submitRun', run: record, context: randomContext(chance, run), part };
}

/** Another part of an incomplete run: all missing tasks, or all but one. */
function randomPart(chance: Chance, model: TaskModel, run: string): Command {
  const { members, total } = model.runs.get(run)!;
  const last = chance.hit(0.6);
  const keys = KEYS.slice(members.length, last ? total : Math.max(members.length, total - 1));
  const tasks = keys.map((key, i) =>
    randomTask(chance, model, `${run}.${key}`, randomDependencies(chance, [...members, ...keys.slice(0, i)])),
  );
  const record: NewRun = { run, tasks, labels: {}, digest: 'd1', append: false };
  return { do: 'submitRun', run: record, context: randomContext(chance, run), part: { first: false, last, total } };
}

function randomAppend(chance: Chance, model: TaskModel): Command {
  const run = chance.one([...RUNS, ...SINGLES.slice(0, 2)]);
  const known = model.runs.get(run)?.members ?? [''];
  const keys = [...new Set(['w', ...chance.some(['w', 'x', 'y', 'z', ...known.slice(0, 1)], 3)])]
    .filter((key) => key !== '')
    .slice(chance.below(2) * -2);
  const tasks = keys.map((key, i) => {
    const candidates = [...known, ...keys.slice(0, i), ...(chance.hit(0.05) ? ['nobody', 'a', 'x'] : [])];
    return ordered(chance, randomTask(chance, model, `${run}.${key}`, randomDependencies(chance, candidates)));
  });
  const record: NewRun = { run, tasks, labels: {}, digest: 'd3', append: true };
  return { do: 'submitRun', run: record, context: randomContext(chance, run) };
}

/**
 * The capabilities for which an agent accepts direct assignment. A claim by a bus-only agent disables that for the
 * capability for a minute.
 */
function randomOpenings(chance: Chance): Command {
  const agent = chance.one(['ann', 'ben']);
  const capabilities = chance
    .some(CAPABILITIES, 2)
    .map((name) => ({ name, slots: chance.below(4), urgent: chance.below(5), prefetch: chance.one([0, 0, 2]) }));
  return { do: 'setOpenings', instance: `${agent}-1`, capabilities };
}

function randomGates(chance: Chance, { now }: TaskModel): Command {
  const rules = { windowMs: 1000, volume: 1, percent: 50, openMs: 1000, maxOpenMs: chance.one([50, 10_000]) };
  const breakers = chance.some(['capability:build', 'tenant:build:acme', 'tenant:test:bits'], 3).map((name) => {
    const at = now + chance.one([0, 0, 0, 5, 1000]);
    const phase = chance.one([
      { state: 'open', tryAt: at },
      { state: 'open', tryAt: at },
      { state: 'half_open', probe: { holder: 'ann-1#1', until: at } },
      { state: 'open' },
    ] as const);
    return [name, { ...phase, version: 1 + chance.below(2 ** 30), since: now, trips: 1, by: 'ann-1', rules }] as const;
  });
  return { do: 'setGates', paused: chance.hit(0.25) ? [chance.one(CAPABILITIES)] : [], breakers };
}

/** Usually asks for the band of a listed task. */
export function randomPick(chance: Chance, model: TaskModel): Command {
  const listed = [...model.tasks.values()].filter(({ listedIn }) => listedIn !== undefined);
  const record = listed.length === 0 ? undefined : chance.one(listed);
  const agent = record?.task.assignedTo ?? chance.one(['ann', 'ben']);
  const scope = { agent, holder: `${agent}-1`, capabilities: chance.hit(0.9) ? CAPABILITIES : ['test'] };
  if (chance.hit(0.2)) return { do: 'countPicks', ...scope };
  const isStarted = chance.hit((record?.attempt ?? 0) > 0 ? 0.9 : 0.1);
  return {
    do: 'pick',
    ...scope,
    kind: isStarted ? 'started' : 'new',
    priority: record?.task.priority ?? 2,
    ...maybe(chance, 'failing', ['build']),
  };
}

function randomClaim(chance: Chance, model: TaskModel): Command {
  const id = anyTask(chance, model, 'ready', ...(chance.hit(0.2) ? (['running', 'retrying', 'limited'] as const) : []));
  const isForAll = model.tasks.get(id)?.task.capability !== 'build' || chance.hit(0.05);
  const holder = chance.one(isForAll ? HOLDERS : HOLDERS.slice(0, 2));
  return {
    do: 'claim',
    id,
    holder,

    ...(holder.startsWith('bus:') && maybe(chance, 'nonce', chance.one([7, 8]), 0.4)),
    redelivered: chance.hit(0.5),
    ...maybe(chance, 'deaths', chance.below(2), 0.3),
    ...maybe(chance, 'attempt', 1 + chance.below(2), 0.5),
    ...maybe(chance, 'copy', chance.one([0, 1_766_038_682_000]), 0.5),
    ...maybe(chance, 'fingerprint', 'f1', model.tasks.get(id)?.task.fingerprint === undefined ? 0.02 : 0.5),
    ...(chance.hit(model.tasks.get(id)?.task.assignedTo === undefined ? 0.02 : 0.5)
      ? { shelves: true }
      : maybe(chance, 'queue', `${model.tasks.get(id)?.task.capability}.p${chance.below(4)}`, 0.7)),
  };
}

function randomSettle(chance: Chance, model: TaskModel): CurrentSettle {
  const settlements = Array.from({ length: 1 + chance.below(4) }, () => {
    const id = anyTask(chance, model, 'running');
    return {
      id,
      token: chance.hit(0.9) ? ('current' as const) : 1 + chance.below(9),
      holder: model.tasks.get(id)?.holder ?? chance.one(HOLDERS),
      verdict: randomVerdict(chance, model, id),
      ...maybe(chance, 'assigns', true, 0.6),
      ...maybe(chance, 'isUnstarted', true as const, 0.1),
    };
  });
  return { do: 'settleCurrent', settlements };
}

function randomVerdict(chance: Chance, model: TaskModel, id: string): Settlement['verdict'] {
  const error = { code: 'HANDLER_FAILED', message: 'broke "it" \u2028 ü' };
  const draw = chance.next();
  if (draw < 0.5) {
    return { do: 'complete', output: chance.hit(0.05) ? JSON.stringify('ü'.repeat(9000)) : '{"sum":[1,2.5,null]}' };
  }
  if (draw < 0.7)
    return {
      do: 'retry',
      afterMs: chance.one([1, 50.4, 1000, 5000, 3_000_000]),
      error,
      ...(draw > 0.65 && { maxAttempts: 7 }),
    };
  if (draw < 0.72) return { do: 'put_off', afterMs: chance.one([1, 50.4, 1000]), error, isRateLimited: true };
  if (draw < 0.74) return { do: 'put_off', afterMs: chance.one([1, 50.4, 1000]), error };
  if (draw < 0.82) {
    const targets = chance.some(
      [
        ...SINGLES,
        'r0.a',
        'r1.b',
        '#run:r0',
        '#run:r1',
        '#run:s1',
        '#approval:ship',
        '#approval:legal',
        '#event:paid',
        '#handoff:1',
        '#handoff:2',
      ],
      3,
    );
    // Often a task that waits for this one, to create cycles.
    const waiting = [...model.tasks.values()].filter(({ open }) => open.has(id) || open.has(id.split('.')[1] ?? id));
    const { isCached, open } = model.tasks.get(id) ?? {};
    if (isCached && chance.hit(0.7)) {
      // At most one target remains, because Redis samples one at random to look for a deadlock.
      const added = targets.filter((target) => !target.startsWith('#run:')).slice(0, chance.below(2));
      const removed = [...open!].slice(1 - added.length);
      const changes = { removed, size: chance.hit(0.8) ? 1 : 2 };
      return { do: 'suspend', for: added, any: true, cached: true, changes, ...maybe(chance, 'afterMs', 5000, 0.3) };
    }
    return {
      do: 'suspend',
      ...maybe(chance, 'cached', true as const, 0.4),
      for: waiting.length > 0 && chance.hit(0.8) ? [chance.one(waiting).task.id, ...targets.slice(1)] : targets,
      any: chance.hit(0.4),
      ...maybe(chance, 'keepsLocks', true, 0.5),
      ...maybe(chance, 'afterMs', chance.one([0, 40.2, 5000]), 0.4),
      ...maybe(chance, 'reads', chance.some([...SINGLES, 'r0.a', 'r1.b'], 3), 0.5),
    };
  }
  if (draw < 0.84) return { do: 'skip', error };
  if (draw < 0.9)
    return {
      do: 'die',
      reason: chance.one(['attempts_exhausted', 'not_retryable', 'timeout']),
      error,
      ...(draw > 0.88 && { maxAttempts: 2 }),
    };
  return { do: chance.one(['hand_back', 'decline'] as const) };
}

function randomCancel(chance: Chance, model: TaskModel): Command {
  const id = anyTask(chance, model, 'blocked', 'scheduled', 'limited', 'ready', 'running', 'suspended', 'retrying');
  if (chance.hit(0.1)) {
    const how = { state: 'cancelled', reason: 'refused', onlyUnapproved: true } as const;
    return { do: 'cancel', id: anyTask(chance, model, 'blocked'), how };
  }
  if (model.expiring.size > 0 && chance.hit(0.3)) {
    const how = { state: 'dead', reason: 'deadline', onlyExpiring: true } as const;
    return {
      do: 'cancel',
      id: chance.one([...model.expiring.keys()]),
      how: { ...how, ...maybe(chance, 'fingerprint', 'f1') },
    };
  }
  const how = chance.hit(0.7)
    ? { state: 'cancelled' as const, reason: 'cancelled_by_request' as const, ...maybe(chance, 'note', 'not needed') }
    : chance.hit(0.5)
      ? { state: 'dead' as const, reason: 'deadline' as const }
      : { state: 'dead' as const, reason: 'delivery_limit' as const, onlyReady: true };
  return { do: 'cancel', id, how };
}

function randomDeaths(chance: Chance, model: TaskModel): TaskDeath[] {
  const some = chance.some([...model.burying.keys()], 4);
  return some.map((id) => ({ id, death: chance.hit(0.8) ? model.tasks.get(id)!.deaths : 1 }));
}

export const RESOLUTIONS = {
  skip: { state: 'cancelled', reason: 'skipped_by_request' },
  complete: { state: 'completed', reason: 'completed_by_request', output: '"ok"' },
} as const;

function randomRedrive(chance: Chance, model: TaskModel): Command {
  if (chance.hit(0.2)) {
    const id = anyTask(
      chance,
      model,
      'blocked',
      'scheduled',
      'limited',
      'ready',
      'running',
      'suspended',
      'retrying',
      'dead',
    );
    return { do: 'resolve', id, outcome: chance.one(Object.values(RESOLUTIONS)), by: 'olga' };
  }
  if (chance.hit(0.4)) {
    const waiting = anyTask(chance, model, 'blocked', 'scheduled', 'limited', 'ready', 'retrying', 'suspended');
    if (chance.hit(0.5)) return backlogCommand(model, waiting, chance.below(4));
    return { do: 'setPriority', id: waiting, priority: chance.one([0, 1, 2, 3] as const) };
  }
  const id = anyTask(chance, model, 'dead', ...(chance.hit(0.2) ? (['cancelled'] as const) : []));
  if (chance.hit(0.15)) return { do: 'retire', id, workflow: chance.one(['w1', 'w2']) };
  const { unique } = model.tasks.get(id)?.task ?? {};
  const takesKey = unique !== undefined && unique.digest !== 'debounced';
  return {
    do: 'redrive',
    id,
    ...maybe(chance, 'death', chance.hit(0.8) ? (model.tasks.get(id)?.deaths ?? 1) : 1, 0.5),
    ...maybe(chance, 'body', JSON.stringify({ id, parameters: { edited: true } }), 0.3),
    ...maybe(chance, 'capability', chance.one(CAPABILITIES), 0.2),
    ...maybe(chance, 'assignedTo', chance.one(['ben', null]), 0.3),
    ...(takesKey && maybe(chance, 'unique', unique, 0.5)),
  };
}

/** A manager detects a rewind if it remembers more than the store does. */
function randomPulse(chance: Chance, { epoch, now }: TaskModel): Command {
  if (chance.hit(0.5)) {
    const until = epoch.reconcile ?? now - chance.one([0, 1000]);
    return { do: 'reconcile', until, recheckMs: chance.one([1000, 600_000]), limit: chance.one([1, 100]) };
  }
  const manager = chance.one(['manager-1', 'manager-2']);
  const known = epoch.pulses.get(manager) ?? 0;
  return { do: 'detectDataLoss', manager, ...maybe(chance, 'last', known + chance.below(2), 0.8), next: known + 1 };
}

/** Without drift, a repair only dispatches the requested tasks again. */
function randomMend(chance: Chance, model: TaskModel): Command {
  const known = [...model.runs].find(() => chance.hit(0.3));
  if (known !== undefined) {
    const [run, { total, done, failed }] = known;
    const seen = { total, done: chance.hit(0.9) ? done : done + 1, failed };
    return { do: 'recount', run, seen, counted: { total, done, failed } };
  }
  const id = chance.hit(0.1) ? chance.one(RUNS) : anyTask(chance, model);
  const holder = maybe(chance, 'holder', chance.one(HOLDERS), 0.5);
  const dependency = maybe(chance, 'dependency', chance.one([...KEYS, 'nobody']), 0.5);
  const slot = maybe(chance, 'slot', chance.one(LIMITS), 0.5);
  const line = maybe(chance, 'line', `p${chance.below(4)}:{${chance.one(LIMITS)}}:acme`, 0.5);
  return {
    do: 'repair',
    id,
    ...holder,
    ...dependency,
    ...slot,
    ...line,
    ...maybe(chance, 'redispatch', true),
    ...maybe(chance, 'letter', true),
  };
}

function randomUses(chance: Chance): string {
  const keys = new Set([chance.one(LIMITS), ...chance.some(LIMITS, 2)]);
  return writeUses([...keys].map((key) => ({ key, weight: chance.one([1, 1, 2, 9]) })));
}

function randomLimit(chance: Chance, model: TaskModel): Command {
  if (chance.hit(0.2)) {
    const id = anyTask(chance, model, 'running');
    return { do: 'changeLoan', id, token: model.tasks.get(id)?.token ?? 1, lends: chance.hit(0.6) };
  }
  if (chance.hit(0.2))
    return {
      do: 'declareLimits',
      capability: chance.one(CAPABILITIES),
      ...maybe(chance, 'limit', chance.one(LIMITS), 0.6),
    };
  if (chance.hit(0.2)) return { do: 'pauseLimit', key: chance.one(LIMITS), ms: chance.one([0, 30, 2000]) };
  const key = chance.one([...LIMITS, 'model:*']);
  if (chance.hit(0.15)) return { do: 'clearLimit', key };
  const concurrency = chance.one([1, 2, 3]);
  const rate = {
    tokens: chance.one([1, 2, 3, 7]),
    perMs: chance.one([50, 1000]),
    ...maybe(chance, 'burst', chance.one([1, 2])),
  };
  const definition = chance.one([{ concurrency }, { rate }, { concurrency, rate }]);
  return { do: 'setLimit', key, definition };
}

const SCHEDULES = ['hourly', 'nightly'];

/** Usually a manager's next action on a schedule; otherwise a stale one. */
function randomSchedule(chance: Chance, model: TaskModel): Command {
  const name = chance.one(SCHEDULES);
  const known = model.schedules.get(name);
  const overlap = chance.one(['skip', 'allow', 'cancel_previous', 'queue', 'queue'] as const);
  if (known === undefined || chance.hit(0.1)) {
    const spec = { name, every_ms: 1000, task: { capability: 'build' }, overlap };
    return { do: 'putSchedule', spec, anchorAt: model.now, nextAt: model.now + 1000, replace: chance.hit(0.7) };
  }
  if (chance.hit(0.12)) {
    const change = chance.one(['pause', 'resume', 'resume', 'remove'] as const);
    return { do: 'changeSchedule', name, change, ...maybe(chance, 'nextAt', model.now + 1000, 0.8) };
  }
  if (chance.hit(0.1)) return { do: 'dueSchedules', limit: chance.one([1, 100]) };
  if (chance.hit(0.1)) return { do: 'postponeSchedule', name, ms: chance.one([1, 5000]) };
  if (chance.hit(0.1)) return { do: 'trackScheduled', name, id: chance.one(SINGLES) };
  const kind =
    known.held[0] === undefined
      ? chance.one(['due', 'due', 'by_hand'] as const)
      : chance.one(['due', 'queued'] as const);
  const decidedOn = kind === 'due' ? known.nextAt : known.held[0];
  const moment = chance.hit(0.9) ? Math.min(decidedOn ?? model.now, model.now) : model.now + 1;
  const step = {
    name,
    kind,
    moment,
    overlap: known.spec.overlap ?? 'skip',
    skipped: chance.below(3),
    ...maybe(chance, 'busy', known.lastTask, 0.1),
    revision: chance.hit(0.95) ? known.revision : known.revision - 1,
    ...(decidedOn === undefined ? {} : { decidedOn: chance.hit(0.95) ? decidedOn : decidedOn - 1 }),
    ...maybe(chance, 'nextAt', moment + 1000, 0.9),
  };
  if (chance.hit(0.1)) return { do: 'fireSchedule', step };
  const id = chance.hit(0.3) ? chance.one(SINGLES) : `${name}-${moment}`;
  const task = randomTask(chance, model, id, []);
  return { do: 'fireSchedule', step, task, context: randomContext(chance, id), digest: 'd1' };
}

function randomDispatched(chance: Chance, model: TaskModel): Command {
  if (chance.hit(0.2)) return { do: 'messageGone', id: anyTask(chance, model, 'ready', 'limited') };
  const ready = [...model.tasks.values()].filter(({ state }) => state === 'ready');
  const tasks = chance.some(ready, 4).map(({ task: { id, priority }, attempt, deaths }) => ({
    id,
    priority,
    ...maybe(chance, 'attempt', attempt + (chance.hit(0.8) ? 1 : 0), 0.7),
    ...maybe(chance, 'deaths', chance.hit(0.8) ? deaths : 0, 0.8),
    ...maybe(chance, 'checks', chance.one([1, 2, 3, MAX_CHECKS]), 0.5),
    ...maybe(chance, 'isNew', true, 0.5),
  }));
  return {
    do: 'dispatched',
    tasks: [...tasks, { id: 'never', priority: 0 }, { id: 'never', priority: 0, attempt: 1 }],
    recheckMs: chance.one([0, 1000, 600_000, DEFERRED_MS, DEFERRED_MS + 600_000]),
  };
}

/** The commands that suspend and wake a handler. */
function randomWaiting(chance: Chance, model: TaskModel): Command {
  const id = anyTask(chance, model, 'running', 'suspended');
  const cached = [...model.tasks.values()].filter(({ isCached }) => isCached);
  if (cached.length > 0 && chance.hit(0.5)) {
    const { task, token, holder } = chance.one(cached);
    return {
      do: 'resumeCached',
      id: task.id,
      token: chance.hit(0.9) ? token : token - 1,
      holder: chance.hit(0.9) ? holder! : chance.one(HOLDERS),
      ...maybe(chance, 'priority', task.priority),
      drops: chance.hit(0.2),
    };
  }
  if (chance.hit(0.3)) return { do: 'wake', id, ...maybe(chance, 'target', '#event:paid', 0.6) };
  if (chance.hit(0.3)) {
    const ids = [anyTask(chance, model), anyTask(chance, model)];
    if (model.tasks.has(id) && chance.hit(0.5)) {
      const [reader = id, log = []] = [...model.endLogs][0] ?? [];
      const index = chance.below(log.length + 1);
      return { do: 'follow', reader, ids: [...ids, '#approval:ship'], cursor: `${index} ${log[index] ?? 'lost'}` };
    }
    return { do: 'taskTimes', ids, ...maybe(chance, 'reader', { id, instance: chance.one(HOLDERS) }) };
  }
  const approvals = ['ship', 'legal'].slice(chance.below(3)).map((key) => ({
    key,
    ...maybe(chance, 'until', model.now + chance.one([5, 5000])),
    ...maybe(chance, 'question', chance.one(['Ship "v1"?', 'Ship v2?'])),
    ...maybe(chance, 'risk', 0.25),
    ...maybe(chance, 'schema', { json: { type: 'object' }, isOptional: false }),
  }));
  return {
    do: 'observe',
    id,
    keys: ['#approval:ship', '#refusal:ship', '#circles'],
    tasks: [anyTask(chance, model), anyTask(chance, model, 'completed')],
    ...maybe(chance, 'token', model.tasks.get(id)?.token ?? 1, 0.8),
    ...maybe(chance, 'approvals', approvals, 0.8),
    ...maybe(chance, 'withdrawn', chance.some(['ship', 'legal'], 1), 0.3),
    ...maybe(chance, 'pins', true, 0.2),
    ...maybe(chance, 'agentRelease', 'v1', 0.2),
  };
}
