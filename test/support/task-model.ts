// A snapshot of the task store on an embedded server, by which generators choose commands and tests check invariants.
import type { Keys } from '../../src/app/catalog.js';
import { splitTaskId } from '../../src/base/names.js';
import { PRIORITY_CLASSES, type PriorityClass } from '../../src/base/priority.js';
import { EmbeddedConnection } from '../../src/base/redis/embedded/connection.js';
import { EmbeddedServer } from '../../src/base/redis/embedded/server.js';
import { systemClock } from '../../src/base/time/clock.js';
import { RUN } from '../../src/core/policies/keys.js';
import { EPOCH } from '../../src/core/queue/task/keys.js';
import type { StoredState } from '../../src/core/queue/task/rules/states.js';
import { toDependency } from '../../src/core/tasks/queries/records.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { StoredData, type StoredTask } from '../../src/interfaces/testing/stored-data.js';
import { type LiveTasks, liveTasks } from './live-tasks.js';

export type TaskModel = Awaited<ReturnType<typeof readModel>>;
export type TaskRecord = ReturnType<typeof recordOf>;

export interface EmbeddedTasks extends LiveTasks {
  readonly data: StoredData;
  model(): Promise<TaskModel>;
}

/** Like liveTasks(), on a new embedded server. */
export async function embeddedTasks(options: { retentionMs?: number; keys?: Keys } = {}): Promise<EmbeddedTasks> {
  const chance = new Chance(1);
  const server = new EmbeddedServer(systemClock, () => chance.next());
  const tasks = await liveTasks(options, async () => new EmbeddedConnection(server));
  const data = new StoredData({ server, keys: tasks.keys });
  return { ...tasks, data, model: () => readModel(tasks, data) };
}

function recordOf(data: StoredData, id: string, stored: StoredTask) {
  const { keys } = data;
  const text = (key: string) => data.server.keyspace.string(key);
  const [until, digest] = stored.unique?.split(':') ?? [];
  return {
    /** Differs for a task that was deleted and stored again. */
    identity: data.server.keyspace.get(keys.task(id)) as object,
    task: {
      id,
      capability: stored.capability!,
      priority: stored.priority as PriorityClass,
      body: text(keys.body(id)) ?? '',
      maxAttempts: stored.max_attempts!,
      dependencies: data.items(keys.after(id)).map(toDependency),
      assignedTo: stored.assigned_to,
      fingerprint: stored.fingerprint,
      unique: digest === undefined ? undefined : ({ digest, until: until === 's' ? 'started' : 'finished' } as const),
    },
    run: splitTaskId(id).run,
    state: stored.state as StoredState,
    token: stored.token ?? 0,
    attempt: stored.attempt ?? 0,
    failed: stored.failed_attempts ?? 0,
    deaths: stored.deaths ?? 0,
    failedDependencies: stored.failed_dependencies ?? 0,
    holder: stored.holder,
    reason: stored.reason,
    finishedAt: stored.finished_at,
    listedIn: stored.listed_in,
    withheldBy: stored.withheld_by,
    queuedFor: stored.queued_for,
    isCached: stored.cached,
    open: new Set(data.members(keys.open(id))),
    outcome: text(keys.outcome(id)),
  };
}

async function readModel({ clock, schedules, store }: LiveTasks, data: StoredData) {
  const { keys } = data;
  const stored = data.server.keyspace.keys();
  const scores = (key: string) => new Map(data.entries(key).map(({ member, score }) => [member, score]));
  /** The keys of one kind, by their argument. */
  const each = <Value>(keyOf: (name: string) => string, read: (key: string, name: string) => Value) => {
    const [start, end] = keyOf('\0').split('\0') as [string, string];
    const found = stored.filter((key) => key.startsWith(start));
    const names = found.map((key) => key.slice(start.length, key.length - end.length));
    return new Map(names.map((name, i) => [name, read(found[i]!, name)]));
  };
  const runOf = (key: string, run: string) => {
    const { state, total = 0, done = 0, failed = 0 } = data.fields(RUN, key);
    return { state, total, done, failed, members: data.items(keys.members(run)) };
  };
  return {
    now: clock.now(),
    tasks: new Map(Array.from(data.tasks(), ([id, task]) => [id, recordOf(data, id, task)])),
    runs: each(keys.run, runOf),
    ready: PRIORITY_CLASSES.map((priority) => scores(keys.ready(priority))),
    held: each(keys.held, (key) => data.members(key)),
    endLogs: each(keys.endLog, (key) => data.items(key)),
    timers: scores(keys.timers),
    suspended: scores(keys.suspended),
    stopping: scores(keys.stopping),
    expiring: scores(keys.expiring),
    burying: scores(keys.burying),
    retention: scores(keys.retention),
    windows: scores(keys.windows),
    lists: each(keys.pickList, (key) => (key === keys.routes ? [] : [...scores(key).keys()])),
    routes: scores(keys.routes),
    sweeps: scores(keys.sweeps),
    leftovers: Object.keys(data.hash(keys.leftovers)),
    limits: new Set(data.members(keys.limits)),
    declared: Object.keys(data.hash(keys.declaredLimits)),
    schedules: new Map((await schedules.list()).map((schedule) => [schedule.spec.name, schedule])),
    backlogGroups: (await store.backlog()).groups.map(({ name }) => name),
    epoch: {
      reconcile: data.fields(EPOCH, keys.epoch).redispatch_until,
      pulses: each(keys.pulse, (key) => Number(data.server.keyspace.string(key))),
    },
  };
}
