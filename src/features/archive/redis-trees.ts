// Reads whole trees from Redis, deletes them and writes them back. Each step is short, so a large tree takes several.

import type { Redis } from 'ioredis';
import { joinTaskId } from '../../base/names.js';
import { type Argument, runScript, type Script } from '../../base/redis/script.js';
import type { Keys } from '../catalog.js';
import { OUTPUT } from '../output/keys.js';
import type { Channel } from '../output/store.js';
import { RUN, TASK } from '../tasks/keys.js';
import { isNewer } from '../tasks/records.js';
import { tenantIndex } from '../tasks/redis/run-indexes.js';
import { type Command, deleting, inParts, type Layout, layoutsOf, pairs, toProperties, writing } from './layout.js';
import { positionOf } from './output.js';
import {
  asStored,
  fits,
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

/** `tree` is unset if it is too large. */
export interface ReadTree {
  readonly claim: Claim;
  readonly tree?: WholeTree;
}

/** See lua/move.lua. */
interface Step {
  readonly root: string;
  readonly token: string;
  readonly commands: readonly Command[];
  readonly seals?: string;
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
  readonly #keys: Keys;
  readonly #layouts: ReturnType<typeof layoutsOf>;
  readonly #retentionMs: () => number;

  constructor(redis: Redis, keys: Keys, retentionMs: () => number) {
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
  async *read(claims: readonly Claim[]): AsyncGenerator<ReadTree & { readonly bytes: number }> {
    const { tree: ofTree, run: ofRun, task: ofTask } = this.#layouts;
    const roots = this.#groups(
      ofTree,
      claims.map(({ root }) => root),
    );
    const runs = this.#groups(
      ofRun,
      claims.flatMap((claim) => claim.runs.map(([id]) => id)),
    );
    const heads = [];
    for (const claim of claims) {
      const tree = treeLine(claim.root, (await roots.next()).value.properties);
      const lines: RunLine[] = [];
      for (const [id, at, indexes] of claim.runs) {
        const { fields, ...rest } = (await runs.next()).value.properties;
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
      heads.push({ claim, tree, runs: lines, ids: idsOf(claim.root, lines) });
    }
    const groups = this.#groups(
      ofTask,
      heads.flatMap(({ ids }) => ids),
    );
    for (const { claim, ids, ...head } of heads) {
      const [tasks, output]: [TaskLine[], OutputLine[]] = [[], []];
      let bytes = 0;
      for (const id of ids) {
        const group = (await groups.next()).value;
        bytes += group.bytes;
        if (fits(bytes, ids.length)) addTask(id, group.properties, tasks, output);
      }
      yield !fits(bytes, ids.length) ? { claim, bytes: 0 } : { claim, tree: { ...head, tasks, output }, bytes };
    }
  }

  /** `bytes` is the average of the groups that were read together. */
  async *#groups(layout: Layout, ids: readonly string[]) {
    const types = JSON.stringify(layout.parts.map(([, type]) => type));
    for (let from = 0; from < ids.length; ) {
      const names = ids.slice(from, from + TASKS_PER_CALL).map((id) => layout.parts.map(([, , key]) => key(id)));
      const text = (await this.#run(
        scripts.read,
        BYTES_PER_CALL,
        types,
        layout.usual,
        JSON.stringify(names),
      )) as string;
      const groups = JSON.parse(text) as (false | string | string[])[][];
      for (const values of groups)
        yield { properties: toProperties(layout, values), bytes: text.length / groups.length };
      from += groups.length;
    }
    return undefined as never;
  }

  /** Leaves a tree in Redis. */
  async skip({ root, token }: Claim): Promise<void> {
    await this.#move([{ root, token, commands: [], ends: true }]);
  }

  /** Marks the trees as archived and deletes them, except those that have changed. Resolves to the deleted ones. */
  async delete<Tree extends Required<ReadTree>>(trees: readonly Tree[]): Promise<Tree[]> {
    const steps = trees.map(({ claim, tree }) => this.#deletion(claim, tree));
    const hasRun = await this.#move(steps.map(([first]) => first!));
    for (const [i, [, ...rest]] of steps.entries())
      for (const step of rest) hasRun[i] &&= (await this.#move([step]))[0]!;
    return trees.filter((_, i) => hasRun[i]);
  }

  /** The first step removes the tree from every index, so that no list or stream shows a part of it. */
  #deletion({ root, token, digest }: Claim, { tree, runs, output }: WholeTree): Step[] {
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
      const entries = records.map((record) => `${positionOf(record)} ${id}`);
      first.push(...inParts('ZREM', keys.outputIndex(channel, fields.root!), entries));
    }
    const groups = idsOf(root, runs).map((id) => [deleting(this.#layouts.task, id)]);
    const [own = [], ...rest] = inCalls(groups);
    const steps: Step[] = [
      { root, token, seals: digest, commands: first.concat(own) },
      ...rest.map((commands) => ({ root, token, commands })),
    ];
    return steps.with(-1, { ...steps.at(-1)!, ends: true });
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
    const parts = new Map<string, object>(
      tasks.map((task) => [task.id, { ...task, fields: asStored(TASK, task.fields) }]),
    );
    for (const { id, channel, fields, records } of output) {
      const scored = records.flatMap((record) => [record, positionOf(record)]);
      parts.set(id, { ...parts.get(id), [`${channel}_state`]: asStored(OUTPUT, fields), [channel]: scored });
    }
    for (const commands of inCalls([...parts].map(([id, part]) => writing(this.#layouts.task, id, part))))
      if (!(await this.#move([{ root, token, commands }]))[0]) return;

    const expiring = [keys.budget, keys.budgetReservations, keys.taskCosts, keys.spenders, keys.spendingSteps];
    const commands = [
      writing(this.#layouts.tree, root, tree),
      expiring.map((key) => ['PEXPIRE', key(root), String(BUDGET_IDLE_MS)]),
      tree.cancelled === undefined ? [] : [['ZADD', keys.sweeps, String(checkAt), root]],
      ...withTenantIndexes(runs, tasks).map((run) => [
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
          records.map(positionOf).flatMap((last) => [last, `${last} ${id}`]),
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

/** A tree that an earlier version archived does not name the indexes of its tenants. */
function withTenantIndexes(runs: readonly RunLine[], tasks: WholeTree['tasks']): RunLine[] {
  const tenants = new Map(tasks.map(({ id, fields }) => [id, fields.tenant]));
  return runs.map((run) => {
    const ids = run.members?.map((key) => joinTaskId(run.id, key)) ?? [run.id];
    const names = ids.flatMap((id) => tenants.get(id) ?? []).map(tenantIndex);
    const missing = [...new Set(names)].filter((name) => !run.indexes.includes(name));
    return { ...run, indexes: [run.indexes, ...missing].join(' ') };
  });
}

/** The tasks of a tree. The root is among them even if it is a run, since it has the state of the tree's stream. */
function idsOf(root: string, runs: readonly RunLine[]): string[] {
  const ids = runs.flatMap(({ id, members }) => members?.map((key) => joinTaskId(id, key)) ?? [id]);
  return ids.includes(root) ? ids : [...ids, root];
}

function addTask(id: string, properties: object, tasks: TaskLine[], output: OutputLine[]): void {
  const { fields, chunks, chunks_state, logs, logs_state, ...rest } = properties as Partial<
    Record<'fields' | `${Channel}_state`, Hash> & Record<Channel, Scored>
  >;
  if (fields !== undefined) tasks.push({ kind: 'task', id, fields: withNames(TASK, fields), ...rest });
  for (const channel of CHANNELS) {
    const [state, scored = []] = channel === 'logs' ? [logs_state, logs] : [chunks_state, chunks];
    if (state === undefined) continue;
    const records = Array.from(pairs(scored), ([record]) => record);
    output.push({ kind: 'output', id, channel, fields: withNames(OUTPUT, state), records });
  }
}

/** Divides groups of commands among calls. A group stays together, so that each task is whole or absent. */
function inCalls(groups: readonly (readonly Command[])[]): Command[][] {
  const calls: Command[][] = [];
  let [count, bytes] = [TASKS_PER_CALL, 0];
  for (const group of groups) {
    if (count >= TASKS_PER_CALL || bytes >= BYTES_PER_CALL) {
      calls.push([]);
      [count, bytes] = [0, 0];
    }
    count += 1;
    for (const command of group) {
      calls.at(-1)!.push(command);
      for (const argument of command) bytes += argument.length;
    }
  }
  return calls;
}
