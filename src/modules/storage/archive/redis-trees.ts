// Reads whole trees from Redis, deletes them and writes them back. Each step is short, so a large tree takes several.

import type { Redis } from 'ioredis';
import { joinTaskId } from '../../../base/names.js';
import { pairs } from '../../../base/redis/fields.js';
import { type Argument, runScript, type Script } from '../../../base/redis/script.js';
import { OUTPUT } from '../../../core/data/output/keys.js';
import type { Channel } from '../../../core/data/output/store.js';
import { RUN, TASK } from '../../../core/policies/keys.js';
import { tenantIndex } from '../../../core/queue/task/run-indexes.js';
import { isNewer } from '../../../core/tasks/queries/records.js';
import type { ArchiveKeys } from './keys.js';
import { type Command, deleting, inParts, type Layout, layoutsOf, toProperties, writing } from './layout.js';
import { held, onHeap } from './off-heap.js';
import { positionOf } from './output.js';
import {
  asStored,
  type Hash,
  type OutputLine,
  type RunLine,
  type Scored,
  type TaskLine,
  type TreeRecord,
  treeLine,
  withNames,
} from './record.js';
import { scripts } from './scripts.js';
import { MAX_LINE_BYTES, type TreeSize, whyTooLarge } from './size.js';
import { errorOf } from './tree.js';

/** A tree that is reserved for the archive. See lua/claim.lua. */
export interface Claim {
  readonly root: string;
  readonly token: string;
  readonly digest: string;
  readonly runs: readonly (readonly [id: string, at: string, indexes: string])[];
  readonly size: number;
  readonly finished_at: number;
  readonly read_until: number;
}

export interface Claims {
  readonly now: number;
  readonly more: boolean;
  readonly trees: readonly Claim[];
  readonly interrupted: readonly string[];
  readonly shared: readonly string[];
}

export interface WholeTree extends TreeRecord {
  readonly output: readonly OutputLine[];
}

export interface ReadTree {
  readonly claim: Claim;
  readonly tree: WholeTree;
  readonly bytes: number;
}

export interface LargeTree {
  readonly claim: Claim;
  /** Why it cannot be archived. */
  readonly why: string;
}

/** The keys of one task, run or tree. `bytes` is the average of the groups that were read together. */
interface Group {
  readonly properties: ReturnType<typeof toProperties>;
  readonly bytes: number;
  /** Of all those groups. Infinite if this one was too large to read. */
  readonly replyBytes: number;
}

/** See lua/move.lua. */
interface Step {
  readonly root: string;
  readonly token: string;
  readonly commands: readonly Command[];
  readonly seals?: string;
  readonly leaving?: readonly string[];
  readonly opens?: readonly string[];
  readonly ends?: true;
}

/** With these limits, a call takes Redis about 10 ms. */
const TASKS_PER_CALL = 200;
const BYTES_PER_CALL = 2 * 1024 * 1024;
/** As in budget-common.lua. */
const BUDGET_IDLE_MS = 30 * 86_400_000;
const RESTORED_MS = 5000;
const CHANNELS: readonly Channel[] = ['chunks', 'logs'];

export class RedisTrees {
  readonly #redis: Redis;
  readonly #keys: ArchiveKeys;
  readonly #layouts: ReturnType<typeof layoutsOf>;
  readonly #retentionMs: () => number;

  constructor(redis: Redis, keys: ArchiveKeys, retentionMs: () => number) {
    this.#retentionMs = retentionMs;
    this.#redis = redis;
    this.#keys = keys;
    this.#layouts = layoutsOf(keys);
  }

  #run(script: Script, ...args: Argument[]) {
    return runScript(this.#redis, script, [this.#keys.prefix, ...args]);
  }

  async claim(afterMs: number): Promise<Claims> {
    const reply = JSON.parse((await this.#run(scripts.claim, afterMs, TASKS_PER_CALL)) as string);
    // cjson writes an empty list as {}.
    for (const list of ['trees', 'interrupted', 'shared']) reply[list] = Object.values(reply[list]);
    return reply;
  }

  /** Yields the trees as they are read, so that the caller need not hold all of them. */
  async *read(claims: readonly Claim[]): AsyncGenerator<ReadTree | LargeTree> {
    const { tree: ofTree, run: ofRun, task: ofTask } = this.#layouts;
    const sized: { claim: Claim; size: TreeSize }[] = [];
    for (const claim of claims) {
      const size = { text: 0, runs: claim.runs.length, tasks: claim.size, records: 0, errors: 0, largest: 0 };
      const why = whyTooLarge(size);
      if (why === undefined) sized.push({ claim, size });
      else yield { claim, why };
    }
    const roots = this.#groups(
      ofTree,
      sized.map(({ claim }) => claim.root),
    );
    const runs = this.#groups(
      ofRun,
      sized.flatMap(({ claim }) => claim.runs.map(([id]) => id)),
    );
    const heads = [];
    for (const { claim, size } of sized) {
      const tree = treeLine(claim.root, await nextOf(roots, size));
      const lines: RunLine[] = [];
      for (const [id, at, indexes] of claim.runs) {
        const { fields, ...rest } = await nextOf(runs, size);
        lines.push({
          kind: 'run',
          id,
          at,
          indexes,
          ...rest,
          ...(fields && { fields: withNames(RUN, fields as Hash) }),
        });
      }
      lines.sort((a, b) => (isNewer({ at: a.at, run: a.id }, { at: b.at, run: b.id }) ? -1 : 1));
      heads.push({ claim, size, tree, runs: lines, ids: idsOf(claim.root, lines) });
    }
    const groups = this.#groups(
      ofTask,
      heads.flatMap(({ ids }) => ids),
    );
    for (const { claim, size, ids, ...head } of heads) {
      const [tasks, output]: [TaskLine[], OutputLine[]] = [[], []];
      for (const id of ids) {
        const properties = await nextOf(groups, size);
        if (whyTooLarge(size) === undefined) addTask(id, properties, { tasks, output, size });
      }
      const why = whyTooLarge(size);
      yield why === undefined ? { claim, tree: { ...head, tasks, output }, bytes: size.text } : { claim, why };
    }
  }

  async *#groups(layout: Layout, ids: readonly string[]): AsyncGenerator<Group, never> {
    for (let from = 0; from < ids.length;) {
      const groups = await this.#readGroups(layout, ids.slice(from, from + TASKS_PER_CALL));
      from += groups.length;
      while (groups.length > 0) yield groups.shift()!;
    }
    return undefined as never;
  }

  /** Reads the first of these groups. */
  async #readGroups(layout: Layout, ids: readonly string[]): Promise<Group[]> {
    const types = JSON.stringify(layout.parts.map(([, type]) => type));
    const names = JSON.stringify(ids.map((id) => layout.parts.map(([, , key]) => key(id))));
    const text = (await this.#run(scripts.read, BYTES_PER_CALL, types, layout.usual, names, MAX_LINE_BYTES)) as string;
    const groups = JSON.parse(text) as (false | (false | string | string[])[])[];
    return groups.map((values) => ({
      properties: toProperties(layout, values || []),
      bytes: text.length / groups.length,
      replyBytes: values === false ? Number.POSITIVE_INFINITY : text.length,
    }));
  }

  /** Leaves a tree in Redis. */
  async skip({ root, token }: Claim): Promise<void> {
    await this.#move([{ root, token, commands: [], ends: true }]);
  }

  /** Marks the trees as archived and deletes them, except those that have changed. Resolves to the deleted ones. */
  async delete(trees: readonly ReadTree[]): Promise<ReadTree[]> {
    const steps = trees.map(({ claim, tree }) => this.#deletion(claim, tree));
    const hasRun = await this.#move(steps.map((own) => own.next().value!));
    for (const [i, rest] of steps.entries()) for (const step of rest) hasRun[i] &&= (await this.#move([step]))[0]!;
    return trees.filter((_, i) => hasRun[i]);
  }

  *#deletion({ root, token, digest }: Claim, tree: WholeTree): Generator<Step, undefined> {
    const ids = idsOf(root, tree.runs);
    for (let from = 0; from < ids.length; from += TASKS_PER_CALL) {
      const leaving = ids.slice(from, from + TASKS_PER_CALL);
      const commands = leaving.map((id) => deleting(this.#layouts.task, id));
      const step = {
        root,
        token,
        commands,
        leaving,
        ...(from + TASKS_PER_CALL >= ids.length && { ends: true as const }),
      };
      yield from === 0 ? { ...step, seals: digest, commands: this.#unlisting(tree).concat(commands) } : step;
    }
  }

  /** The first step removes the tree from every index, so that no list or stream shows a part of it. */
  #unlisting({ tree, runs, output }: WholeTree): Command[] {
    const { root } = tree;
    const keys = this.#keys;
    const ids = runs.map(({ id }) => id);
    const first: Command[] = [
      deleting(this.#layouts.tree, root),
      ...inParts('ZREM', keys.runs, ids),
      ...inParts('ZREM', keys.retention, ids),
      ...inParts(
        'ZREM',
        keys.archiveDue,
        ids.filter((id) => id !== root),
      ),
      ...inParts(
        'HDEL',
        keys.indexed,
        runs.flatMap(({ id, indexes }) => (indexes === '' ? [] : [id])),
      ),
      ...inParts(
        'ZREM',
        keys.outputDue,
        output.map(({ channel, id }) => `${channel} ${id}`),
      ),
      ...runs.flatMap((run) => this.#indexesOf(run).map((index) => ['ZREM', index, run.id])),
      ...ids.map((id) => deleting(this.#layouts.run, id)),
    ];
    if (tree.cancelled !== undefined) first.push(['ZREM', keys.sweeps, root]);
    for (const { id, channel, fields, records } of output) {
      if ((fields.root ?? root) === root) continue;
      const entries = Array.from(records, (record) => `${positionOf(record)} ${id}`);
      first.push(...inParts('ZREM', keys.outputIndex(channel, fields.root!), entries));
    }
    return first;
  }

  /** Resolves to the token, or to undefined if the tree is in Redis and not outdated. */
  async reserve(root: string, id: string, isOutdated = false): Promise<string | undefined> {
    return ((await this.#run(scripts.reserve, root, id, isOutdated ? 1 : 0)) as string) || undefined;
  }

  /** Stops early if another process has restored or reserved the tree. */
  async restore({ tree, runs, tasks, output }: WholeTree, token: string, now: number): Promise<void> {
    const keys = this.#keys;
    const { root } = tree;
    const endedAt = tasks.reduce((last, { fields }) => Math.max(last, Number(fields.finished_at)), 0);
    // Not before the caller has made its change.
    const checkAt = Math.max(endedAt + this.#retentionMs(), now + RESTORED_MS);
    for (const commands of inCalls(taskWrites(this.#layouts.task, tasks, output)))
      if (!(await this.#move([{ root, token, commands }]))[0]) return;

    const expiring = [keys.budget, keys.budgetReservations, keys.taskCosts, keys.spenders, keys.spendingSteps];
    const commands = [
      writing(this.#layouts.tree, root, tree),
      expiring.map((key) => ['PEXPIRE', key(root), String(BUDGET_IDLE_MS)]),
      tree.cancelled === undefined ? [] : [['ZADD', keys.sweeps, String(checkAt), root]],
      ...withAllIndexes(runs, tasks).map((run) => [
        ...writing(this.#layouts.run, run.id, { ...run, fields: run.fields && asStored(RUN, run.fields) }),
        ...[keys.runs, ...this.#indexesOf(run)].map((index) => ['ZADD', index, run.at, run.id]),
        ...(run.indexes === '' ? [] : [['HSET', keys.indexed, run.id, run.indexes]]),
        ['ZADD', keys.retention, String(checkAt), run.id],
      ]),
      ...output.map(({ id, channel, fields, records }) => [
        ['ZADD', keys.outputDue, '0', `${channel} ${id}`],
        ...inParts(
          'ZADD',
          keys.outputIndex(channel, fields.root ?? root),
          Array.from(records, positionOf).flatMap((last) => [last, `${last} ${id}`]),
        ),
      ]),
    ].flat();
    await this.#move([{ root, token, commands, opens: [root, ...runs.map(({ id }) => id)] }]);
  }

  /** Removes the marks of a tree whose record no longer exists. */
  async abandon(root: string, token: string, id: string): Promise<void> {
    await this.#move([{ root, token, commands: [], opens: [root, id] }]);
  }

  #indexesOf({ indexes }: RunLine): string[] {
    return indexes.match(/\S+/g)?.map((name) => `${this.#keys.prefix}:${name}`) ?? [];
  }

  async #move(steps: readonly Step[]): Promise<boolean[]> {
    if (steps.length === 0) return [];
    return ((await this.#run(scripts.move, JSON.stringify(steps))) as number[]).map(Boolean);
  }
}

/** A tree archived before 0.7 may not name the indexes of its tenants, deaths and outcomes. */
function withAllIndexes(runs: readonly RunLine[], tasks: WholeTree['tasks']): RunLine[] {
  const stored = new Map(tasks.map(({ id, fields }) => [id, fields]));
  return runs.map((run) => {
    const ids = run.members?.map((key) => joinTaskId(run.id, key)) ?? [run.id];
    const names: string[] = [];
    for (const id of ids) {
      const { tenant, state, reason, approval, capability } = stored.get(id) ?? {};
      if (tenant !== undefined) names.push(tenantIndex(tenant));
      // As in end_task: a task that ended because of its dependency has no outcome of its own.
      if (reason?.startsWith('dependency_')) continue;
      if (state === 'dead') names.push('label:#dead');
      if (state === 'dead' || approval !== undefined) names.push(`label:#outcomes:{${capability}}`);
    }
    const missing = [...new Set(names)].filter((name) => !run.indexes.includes(name));
    return { ...run, indexes: [run.indexes, ...missing].join(' ') };
  });
}

/** The tasks of a tree. The root is among them even if it is a run, since it has the state of the tree's stream. */
function idsOf(root: string, runs: readonly RunLine[]): string[] {
  const ids = runs.flatMap(({ id, members }) => members?.map((key) => joinTaskId(id, key)) ?? [id]);
  return ids.includes(root) ? ids : [...ids, root];
}

/** Adds the next group to the size of its tree. */
async function nextOf(groups: AsyncGenerator<Group, never>, size: TreeSize): Promise<Group['properties']> {
  const { properties, bytes, replyBytes } = (await groups.next()).value;
  size.text += bytes;
  size.largest = Math.max(size.largest, replyBytes);
  return properties;
}

function addTask(
  id: string,
  properties: object,
  { tasks, output, size }: { tasks: TaskLine[]; output: OutputLine[]; size: TreeSize },
): void {
  const { fields, chunks, chunks_state, logs, logs_state, ...rest } = properties as Partial<
    Record<'fields' | `${Channel}_state`, Hash> & Record<Channel, Scored>
  >;
  if (fields !== undefined) {
    const task: TaskLine = { kind: 'task', id, fields: withNames(TASK, fields), ...rest };
    size.errors += errorOf(task).length;
    tasks.push(held(task, size.text));
  }
  for (const channel of CHANNELS) {
    const [state, scored = []] = channel === 'logs' ? [logs_state, logs] : [chunks_state, chunks];
    if (state === undefined) continue;
    const records = Array.from(pairs(scored), ([record]) => record);
    size.records += records.length;
    output.push(
      held<OutputLine>({ kind: 'output', id, channel, fields: withNames(OUTPUT, state), records }, size.text),
    );
  }
}

/** The commands that write each task with its output. A root that is a run has only output. */
function* taskWrites(layout: Layout, tasks: WholeTree['tasks'], output: WholeTree['output']): Generator<Command[]> {
  const taskOf = new Map(tasks.map((task) => [task.id, task]));
  const outputOf = Map.groupBy(output, ({ id }) => id);
  for (const id of new Set([...taskOf.keys(), ...outputOf.keys()])) {
    const task = taskOf.get(id);
    const parts: Record<string, unknown> = task ? { ...onHeap(task), fields: asStored(TASK, task.fields) } : {};
    for (const { channel, fields, records } of outputOf.get(id) ?? []) {
      parts[`${channel}_state`] = asStored(OUTPUT, fields);
      parts[channel] = [...records].flatMap((record) => [record, positionOf(record)]);
    }
    yield writing(layout, id, parts);
  }
}

/** Divides groups of commands among calls. A group stays together, so that each task is whole or absent. */
function* inCalls(groups: Iterable<readonly Command[]>): Generator<Command[]> {
  let call: Command[] = [];
  let [count, bytes] = [0, 0];
  for (const group of groups) {
    count += 1;
    for (const command of group) {
      call.push(command);
      for (const argument of command) bytes += argument.length;
    }
    if (count < TASKS_PER_CALL && bytes < BYTES_PER_CALL) continue;
    yield call;
    call = [];
    [count, bytes] = [0, 0];
  }
  if (count > 0) yield call;
}
