// The store of a simulation, which records in the history what each script has changed. Tasks are read from the data
// rather than from replies, so that the history is correct even if a script has a bug.

import { posix } from 'node:path';
import { MEMORY_KEYS } from '../../../app/memory-stores.js';
import { splitTaskId } from '../../../base/names.js';
import type { Reply } from '../../../base/redis/embedded/replies.js';
import { EmbeddedServer } from '../../../base/redis/embedded/server.js';
import type { Script } from '../../../base/redis/script.js';
import type { Random } from '../../../base/time/clock.js';
import { readUses } from '../../../core/policies/limits/uses.js';
import { FROM_MESSAGE } from '../../../core/queue/task/rules/from-message.js';
import type { StoredState } from '../../../core/queue/task/rules/states.js';
import { isFinal } from '../../../core/tasks/contract.js';
import { toDependency } from '../../../core/tasks/queries/records.js';
import { StoredData, type StoredTask, taskIdOf } from '../stored-data.js';
import type { Entry } from './history.js';
import { entriesOf, type Unsigned } from './record-rules.js';
import type { VirtualTime } from './virtual-time.js';

export type ScriptEdit = (source: string, path: string) => string;

interface Seen {
  /** The task's hash. Another one means that the task was stored again. */
  readonly identity: unknown;
  readonly state: string;
  readonly token: number;
  readonly deaths: number;
  /** How many slots it has lent. */
  readonly lent: number;
}

export class RecordedServer extends EmbeddedServer {
  /** The errors that scripts have raised. Callers take them for an outage, and so would hide them. */
  readonly failures: string[] = [];
  readonly #time: VirtualTime;
  readonly #onEntry: (entry: Entry) => void;
  readonly #edit: ScriptEdit | undefined;
  readonly #data = new StoredData({ server: this, keys: MEMORY_KEYS });
  /** By the original. */
  readonly #editedSources = new Map<string, string>();
  /** By task, in the order in which they were stored, in which a dependency precedes its dependents. */
  readonly #seen = new Map<string, Seen>();
  readonly #changed = new Set<string>();
  /** By trace id. */
  readonly #operations = new Map<string, string>();
  #caller = '';

  constructor(time: VirtualTime, random: Random, onEntry: (entry: Entry) => void, edit?: ScriptEdit) {
    super(time, random);
    this.#time = time;
    this.#onEntry = onEntry;
    this.#edit = edit;
    this.keyspace.onChange = (key) => {
      const task = taskIdOf(key);
      if (task !== undefined) this.#changed.add(task);
    };
  }

  /** A new trace, by which the history attributes tasks to an operation. */
  traceparentOf(operation: string): string {
    const trace = (this.#operations.size + 1).toString(16).padStart(32, '0');
    this.#operations.set(trace, operation);
    return `00-${trace}-${'ed'.repeat(8)}-01`;
  }

  /** Attributes the entries that `execute` causes to a process. */
  calledBy(process: string, execute: () => Reply): Reply {
    this.#caller = process;
    try {
      return execute();
    } finally {
      this.#caller = '';
    }
  }

  tasksIn(state: string): string[] {
    return [...this.#seen].filter(([, seen]) => seen.state === state).map(([id]) => id);
  }

  hasUnfinishedTask(): boolean {
    return [...this.#seen.values()].some(({ state }) => !isFinal(state as StoredState));
  }

  /** @internal */
  override evaluate({ path, source }: Pick<Script, 'path' | 'source'>, args: string[]): Reply {
    try {
      const edited = this.#editedSources.getOrInsertComputed(source, () => this.#edit?.(source, path) ?? source);
      const reply = super.evaluate({ path, source: edited }, args);
      for (const entry of entriesOf(this.#data, path, args, reply)) this.#record(entry);
      return reply;
    } catch (error) {
      this.failures.push(`${path}: ${(error as Error).message}`);
      throw error;
    } finally {
      if (this.#changed.size > 0) this.#recordChanges(posix.basename(path));
    }
  }

  override save(): () => void {
    const restart = super.save();
    const savedAt = this.#time.monotonic();
    return () => {
      const before = new Map(this.#seen);
      restart();
      this.#changed.clear();
      this.#seen.clear();
      for (const [id, task] of this.#data.tasks()) this.#seen.set(id, this.#seenAs(id, task));
      const gone = [...before.keys()].filter((id) => !this.#seen.has(id));
      const back = [...this.#seen]
        .filter(([id, seen]) => stageOf(seen) !== stageOf(before.get(id)))
        .map(([task, { state, token }]) => ({ task, state, token }));
      this.#record({ what: 'rewound', byMs: this.#time.monotonic() - savedAt, gone, back });
    };
  }

  #record(entry: Unsigned): void {
    this.#onEntry({ at: this.#time.monotonic(), by: this.#caller, ...entry });
  }

  #recordChanges(command: string): void {
    const changed = this.#changed;
    const ids = changed.size === 1 ? [...changed] : [...new Set([...this.#seen.keys(), ...changed])];
    for (const id of ids) if (changed.has(id)) this.#compare(id, command);
    changed.clear();
  }

  #compare(id: string, command: string): void {
    const task = this.#data.task(id);
    if (task.state === undefined) {
      this.#seen.delete(id);
      return;
    }
    const now = this.#seenAs(id, task);
    const known = this.#seen.get(id);
    const before =
      known !== undefined && known.identity === now.identity ? known : this.#recordStored(id, task, command);
    this.#seen.set(id, now);
    const { state: to, token } = now;
    if (to === 'running' && now.lent !== before.lent) this.#record({ what: 'lent', task: id, keys: lentBy(task) });
    if (before.state === to && before.token === token) return;
    const { attempt = 0, failed_attempts: failed = 0, lost_attempts: lost = 0, holder = '', reason } = task;
    const counts = { attempt, token, failed, lost };
    this.#record({
      what: 'moved',
      task: id,
      from: before.state,
      to,
      ...counts,
      holder,
      ...(reason && { reason }),
      command,
    });
  }

  /** Returns the stage in which the task began. */
  #recordStored(id: string, task: StoredTask, command: string): Pick<Seen, 'state' | 'token' | 'lent'> {
    const { run } = splitTaskId(id);
    // An agent may get a task in the same step in which it is stored.
    const state = task.attempt ? 'ready' : task.state!;
    const dependencies = this.#data.items(MEMORY_KEYS.after(id)).map(toDependency);
    this.#record({
      what: 'stored',
      task: id,
      operation: this.#operations.get(task.traceparent?.split('-')[1] ?? '') ?? task.root ?? run,
      state,
      after: dependencies.map(({ task: key, on_failure }) => ({ task: key ? `${run}.${key}` : run, rule: on_failure })),
      maxAttempts: task.max_attempts!,
      ...(task.deadline_at !== undefined && { deadlineAt: task.deadline_at - this.#time.startedAt }),
      adopted: task.digest === FROM_MESSAGE,
      ...(task.limit !== undefined && { limit: task.limit }),
      ...(command === 'schedule-fire' && { scheduled: true }),
    });
    return { state, token: 0, lent: 0 };
  }

  #seenAs(id: string, task: StoredTask): Seen {
    const { state = '', token = 0, deaths = 0 } = task;
    return { identity: this.keyspace.get(MEMORY_KEYS.task(id)), state, token, deaths, lent: lentBy(task).length };
  }
}

/** After a redrive, a task may have the same state and token as before. */
const stageOf = (seen: Seen | undefined): string => `${seen?.state} ${seen?.token} ${seen?.deaths}`;

/** The limits whose slots a task has lent to the tasks that it waits for. */
const lentBy = ({ state, token, lends, lends_in }: StoredTask): string[] =>
  state === 'running' && lends_in === token ? readUses(lends).map(({ key }) => key) : [];
