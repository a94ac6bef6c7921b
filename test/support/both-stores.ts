// Differential testing of the embedded server against Redis. Runs the same commands on both, compares responses, notices
// and every stored key, and shrinks a sequence that shows a difference. It also checks that nothing is left in the end.

import { isDeepStrictEqual } from 'node:util';
import type { Redis } from 'ioredis';
import { type WorkKind, workIndexes } from '../../src/core/pending-work.js';
import type { StoreNotice } from '../../src/core/queue/waits/store.js';
import { replies } from '../../src/core/tasks/queries/reading.js';
import { eventually } from './eventually.js';
import { type LiveTasks, liveTasks } from './live-tasks.js';
import { type Command, carryOut, RETENTION_MS } from './store-commands.js';
import { Chance, HOLDERS, OWNERS, randomStep, resolve, type Step, WATCHERS } from './task-commands.js';
import { type EmbeddedTasks, embeddedTasks, type TaskModel } from './task-model.js';
import { taskScripts } from './task-scripts.js';

const STEPS = 250;
const KEYS_PER_PIPELINE = 500;
const INSTANCES = [...new Set([...HOLDERS, ...OWNERS, ...WATCHERS])];

let loading: Promise<unknown> | undefined;

/** The agents of the capability 'build'. */
type Offers = readonly { readonly name: string; readonly instance: string; readonly capacity: number }[];
type Source = (model: TaskModel) => Step | undefined;

/** Generates and records each next step while the sequence runs. */
export function drawn(seed: number, steps: Step[], draw = randomStep): Source {
  const chance = new Chance(seed);
  return (model) => {
    if (steps.length >= STEPS) return undefined;
    const step = draw(chance, model);
    steps.push(step);
    return step;
  };
}

export function repeated(steps: readonly Step[]): Source {
  let i = 0;
  return () => steps[i++];
}

/** Runs a sequence on both servers. Resolves to their difference and the step that caused it. */
export async function play(source: Source, offers: Offers = []): Promise<{ about: string; at: number } | undefined> {
  const live = await liveTasks({ retentionMs: RETENTION_MS });
  const embedded = await embeddedTasks({ retentionMs: RETENTION_MS, keys: live.keys });
  try {
    // A call whose script Redis does not have yet is repeated, and would change places with a concurrent one.
    loading ??= Promise.all(taskScripts.map(({ source }) => live.redis.script('LOAD', source)));
    await loading;
    const heardLive = await prepare(live, offers);
    const heardEmbedded = await prepare(embedded, offers);
    let at = 0;
    for (;;) {
      const model = await embedded.model();
      const step = source(model);
      if (step === undefined) break;
      at += 1;
      const about = await compareStep(live, embedded, step, model);
      if (about !== undefined) return { about, at };
    }
    const about =
      (await compareKeys(live, embedded)) ??
      difference('notices', await heardLive(), await heardEmbedded()) ??
      (await compareEnd(live, embedded));
    return about === undefined ? undefined : { about, at };
  } finally {
    await live.close();
  }
}

/** Registers the instances. The returned function resolves to the notices of each. */
async function prepare({ store, redis, keys, register }: LiveTasks, offers: Offers): Promise<() => Promise<unknown>> {
  const heard = new Map<string, StoreNotice[]>(INSTANCES.map((instance) => [instance, []]));
  for (const instance of INSTANCES) {
    await store.onNotice(instance, (notice) => heard.get(instance)!.push(notice));
    await register(instance);
  }
  for (const { name, instance, capacity } of offers) {
    await redis.hset(keys.owners, instance, name);
    await redis.hset(keys.offers('build'), name, `${capacity}.0 ${instance}`);
  }
  const last = { kind: 'cancel', id: 'the-last', reason: '' };
  return async () => {
    for (const instance of INSTANCES) await redis.publish(keys.instanceChannel(instance), JSON.stringify([last]));
    const hasLast = (notices: readonly StoreNotice[]): boolean => isDeepStrictEqual({ ...notices.at(-1) }, last);
    await eventually(() => [...heard.values()].every(hasLast), Boolean, { everyMs: 2 });
    return [...heard].map(([instance, notices]) => [instance, notices.map((notice) => JSON.stringify(notice)).sort()]);
  };
}

async function compareStep(live: LiveTasks, embedded: LiveTasks, step: Step, model: TaskModel) {
  if ('pass' in step) {
    for (const { clock } of [live, embedded]) clock.advance(step.pass);
    return undefined;
  }
  const commands = step.commands.map((command) => resolve(command, model));
  const isSkipped = await managerWouldSkip(embedded, commands[0]);
  const answers = await carryOutInOrder(live, commands);
  if (isSkipped && !isEmpty(answers[0]))
    return `A manager would miss ${JSON.stringify(answers[0])} of ${commands[0]!.do}`;
  const expected = await carryOutInOrder(embedded, commands);
  for (const [i, command] of commands.entries()) {
    const about = difference(command.do, answers[i], expected[i]);
    if (about !== undefined) return `${JSON.stringify(command)}\n${about}`;
  }
  return undefined;
}

const POLLS: Partial<Record<Command['do'], WorkKind>> = {
  release: 'timers',
  due: 'ready',
  popFinishedRuns: 'endings',
  overdue: 'overdue',
  dueSweeps: 'sweeps',
  reserveDeadLetters: 'deaths',
  dueSchedules: 'schedules',
};

async function managerWouldSkip({ redis, keys }: LiveTasks, command: Command | undefined): Promise<boolean> {
  const kind = command && POLLS[command.do];
  return kind !== undefined && (await redis.exists(workIndexes(keys)[kind])) === 0;
}

function isEmpty(answer: unknown): boolean {
  if (Array.isArray(answer)) return answer.length === 0;
  return difference('release', answer, { outcome: 'settled', ready: [], ended: [], more: false }) === undefined;
}

/** Consecutive commands of one kind run concurrently, and so may share a batch. Another kind could overtake that batch. */
async function carryOutInOrder(tasks: LiveTasks, commands: readonly Command[]): Promise<unknown[]> {
  const answers: Promise<unknown>[] = [];
  for (const [i, command] of commands.entries()) {
    if (command.do !== commands[i - 1]?.do) await Promise.all(answers);
    answers.push(carryOut(tasks, command));
  }
  return Promise.all(answers);
}

function difference(what: string, live: unknown, embedded: unknown): string | undefined {
  const onRedis = JSON.stringify(live ?? null);
  const onEmbedded = JSON.stringify(embedded ?? null);
  // The order of an object's fields may differ.
  if (onRedis === onEmbedded || isDeepStrictEqual(JSON.parse(onRedis), JSON.parse(onEmbedded))) return undefined;
  return `${what}:\n  Redis    ${onRedis}\n  embedded ${onEmbedded}`;
}

async function compareKeys(live: LiveTasks, embedded: LiveTasks): Promise<string | undefined> {
  const keysOf = async ({ redis, keys }: LiveTasks) => (await redis.keys(`${keys.prefix}:*`)).sort();
  const keys = await keysOf(live);
  for (let from = 0; from < keys.length; from += KEYS_PER_PIPELINE) {
    const some = keys.slice(from, from + KEYS_PER_PIPELINE);
    const [onRedis, onEmbedded] = await Promise.all([contentsOf(live.redis, some), contentsOf(embedded.redis, some)]);
    for (const [i, key] of some.entries()) {
      const about = difference(`key ${key}`, onRedis[i], onEmbedded[i]);
      if (about !== undefined) return about;
    }
  }
  return difference('keys', keys, await keysOf(embedded));
}

/** By type: the command that reads a key, and its arguments after the key. */
const READS: Readonly<Record<string, readonly string[]>> = {
  string: ['get'],
  hash: ['hgetall'],
  list: ['lrange', '0', '-1'],
  set: ['smembers'],
  zset: ['zrange', '0', '-1', 'WITHSCORES'],
};

async function contentsOf(redis: Redis, keys: readonly string[]): Promise<unknown[]> {
  const forEachKey = (commandOf: (key: string, index: number) => string[]) =>
    replies(redis.pipeline(keys.map(commandOf)));
  const types = (await forEachKey((key) => ['type', key])) as string[];
  const lifetimes = (await forEachKey((key) => ['pttl', key])) as number[];
  const values = await forEachKey((key, i) => {
    const [command, ...more] = READS[types[i]!] ?? ['exists'];
    return [command!, key, ...more];
  });
  return keys.map((key, i) => ({
    type: types[i],
    value: comparable(key, types[i]!, values[i]),
    expires: lifetimes[i]! > 0,
  }));
}

/** Without what Redis leaves open: the order of sets, the notation of scores, and the ids of the server. */
function comparable(key: string, type: string, value: unknown): unknown {
  if (type === 'set') return (value as string[]).toSorted();
  if (type === 'zset') return (value as string[]).map((item, i) => (i % 2 === 0 ? item : Number(item)));
  const isOfServer = type === 'hash' && /:(epoch|lock-recovery)$/.test(key);
  return isOfServer ? JSON.parse(JSON.stringify(value).replace(/"[0-9a-f]{40}"/g, '""')) : value;
}

/** Ends all tasks, and lets retention expire them. Nothing may remain afterwards. */
async function compareEnd(live: LiveTasks, embedded: EmbeddedTasks): Promise<string | undefined> {
  let about: string | undefined;
  // The commands below name no current token, so a model of an earlier state resolves them too.
  let model = await embedded.model();
  const both = async (...commands: Command[]): Promise<void> => {
    for (const command of commands) about ??= await compareStep(live, embedded, { commands: [command] }, model);
  };
  const how = { state: 'cancelled', reason: 'cancelled_by_request' } as const;
  await both(...Array.from(model.tasks.keys(), (id): Command => ({ do: 'cancel', id, how })));
  model = await embedded.model();
  const deaths = Array.from(model.burying.keys(), (id) => ({
    id,
    death: model.tasks.get(id)!.deaths,
    isRetired: true as const,
  }));
  await both(
    { do: 'markDeadLettersPublished', deaths },
    { do: 'popFinishedRuns', limit: 10_000 },
    ...Array.from(model.limits, (key): Command => ({ do: 'clearLimit', key })),
    ...model.declared.map((capability): Command => ({ do: 'declareLimits', capability })),
    ...Array.from(model.schedules.keys(), (name): Command => ({ do: 'changeSchedule', name, change: 'remove' })),
    { do: 'setGates', paused: [], breakers: [] },
  );
  await compareStep(live, embedded, { pass: 4_000_000 }, model);
  const { retention, windows, gates } = embedded.keys;
  do {
    await both({ do: 'release', limit: 100 }, { do: 'expire', limit: 100 });
    // A gate that has opened releases its tasks in steps.
    await compareStep(live, embedded, { pass: 500 }, model);
  } while (about === undefined && (await embedded.redis.exists(retention, windows, gates)) > 0);
  // An alias that was checked before its task was deleted remains until its next check.
  await compareStep(live, embedded, { pass: 60_000 }, model);
  await both({ do: 'expire', limit: 100 }, { do: 'due', limit: 100 });
  // These expire by a TTL, which the manual clock does not move: the reservation of a task that was never submitted, and
  // the mark of a bus-only agent.
  const { keys, redis } = live;
  const expiring = [keys.kept(''), keys.busOnly('')];
  // A manager's sweep deletes the marks of a cancelled tree, and no manager runs here.
  const swept = [keys.sweeps, ...(await redis.zrange(keys.sweeps, 0, '-1')).map((root) => keys.cancelled(root))];
  // Managers also end the waits for stopped work.
  for (const name of await redis.hkeys(keys.replacing))
    swept.push(keys.replacing, keys.replaced(name), keys.successors(name));
  const left = [];
  for (const key of (await live.storedKeys()).filter((each) => !swept.includes(each)))
    if (!expiring.some((start) => key.startsWith(start)) || (await redis.pttl(key)) < 0) left.push(key);
  return about ?? difference('what is left', left, []) ?? (await compareKeys(live, embedded));
}

const subjectOf = (about: string): string | undefined => /^[a-z ]*/i.exec(about)?.[0];

/** Removes ever smaller parts of the sequence while the stores still disagree. */
export async function report(
  seed: number,
  steps: readonly Step[],
  found: { about: string; at: number },
  offers?: Offers,
): Promise<string> {
  let shortest = steps.slice(0, found.at);
  let about = found.about;
  for (let size = Math.ceil(shortest.length / 2), tries = 0; size >= 1 && tries < 400;) {
    let shorter = false;
    for (let from = 0; from < shortest.length && tries < 400; from += size, tries++) {
      const without = [...shortest.slice(0, from), ...shortest.slice(from + size)];
      const still = await play(repeated(without), offers).catch(() => undefined);
      // A part of a sequence can be invalid, such as the last part of a run without its first.
      if (still === undefined || subjectOf(still.about) !== subjectOf(found.about)) continue;
      shortest = without.slice(0, still.at);
      about = still.about;
      shorter = true;
      from -= size;
    }
    if (!shorter) size = size === 1 ? 0 : Math.ceil(size / 2);
  }
  const lines = shortest.map((step) => JSON.stringify(step)).join('\n');
  return `Redis and the embedded server disagree (MUSTER_MODEL_SEED=${seed}):\n${found.about}\n\nshortened:\n${about}\n\nafter\n${lines}`;
}
