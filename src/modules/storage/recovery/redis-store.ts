// The RecoveryStore on Redis.

import type { Redis } from 'ioredis';
import { batched } from '../../../base/async/batch.js';
import { writeAll } from '../../../base/redis/commands.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { readRunId } from '../../../base/redis/info.js';
import { loadReader, loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { TASK } from '../../../core/policies/keys.js';
import { pausesWork, type RecoveryState } from '../../../core/ports/recovery/contract.js';
import type {
  Conclusion,
  HistoryMark,
  PassProgress,
  RecoveryStore,
  TaskFacts,
} from '../../../core/ports/recovery/store.js';
import { type TaskConnection, type TaskStoreOptions, taskConnection } from '../../../core/queue/task/connection.js';
import { markJson } from '../../../core/queue/task/untrusted/rules.js';
import type { TaskState } from '../../../core/tasks/contract.js';
import { latestDeath } from '../../../core/tasks/queries/records.js';
import type { InstallationDatabase } from './database.js';
import type { RecoveryKeys } from './ports.js';

const CONCLUDE = loadScript('core/tasks/recovery', 'conclude');
const check = loadReader('modules/storage/recovery', 'check');
const hold = loadScript('modules/storage/recovery', 'hold');
const markHistory = loadScript('modules/storage/recovery', 'mark-history');
/** The prefix of a field in the hash of the recovery. A tenant follows it. */
const UNERASED = 'unerased:';
const PAGE = 1000;
const FACTS = [
  TASK.state,
  TASK.untrusted,
  TASK.moved_from,
  TASK.reply,
  TASK.token,
  TASK.deaths,
  TASK.submitted_at,
  TASK.order_position,
].map(({ stored }) => stored);

export class RedisRecoveryStore implements RecoveryStore {
  known: RecoveryState | undefined;
  namesDatabase = false;
  readonly #connection: TaskConnection;
  readonly #stateKey: string;
  readonly #database: InstallationDatabase;
  readonly #checkTogether: (caller: undefined) => Promise<RecoveryState>;
  /** The run_id of the Redis process, until the connection breaks. */
  #process: string | undefined;
  /** See check.lua. */
  #seen = 0;

  constructor(redis: Redis, keys: RecoveryKeys, database: InstallationDatabase, options: TaskStoreOptions) {
    this.#connection = taskConnection(redis, keys, options);
    this.#stateKey = keys.recovery;
    this.#database = database;
    this.#checkTogether = batchedOn(redis, 10_000, async (callers) => {
      const state = await this.#check();
      return callers.map(() => state);
    });
    redis.on('close', () => {
      this.#process = undefined;
      this.known = undefined;
    });
  }

  get isConnected(): boolean {
    return this.#connection.redis.status === 'ready';
  }

  check(): Promise<RecoveryState> {
    return this.#checkTogether(undefined);
  }

  async #check(found = ''): Promise<RecoveryState> {
    const { redis, keys } = this.#connection;
    this.#process ??= await withStoreErrors(() => readRunId(redis), 'info');
    const process = this.#process;
    const reply = await runScript(redis, check, [
      keys.prefix,
      process,
      this.#seen,
      this.#database.expected ?? '',
      found,
    ]);
    // The command was queued while the connection was down, so it has named the previous process.
    if (this.#process !== process) return this.#check(found);
    const stored = JSON.parse(reply as string);
    if (stored.open === '1') this.#seen = Math.max(this.#seen, Number(stored.beat));
    this.#database.expected = stored.database ?? this.#database.expected;
    this.namesDatabase = stored.database !== undefined;
    this.known = {
      now: Number(stored.now),
      isReadOnly: stored.is_read_only,
      runId: process,
      pass: stored.pass,
      stage: stored.stage,
      cursor: stored.cursor,
      checked: Number(stored.checked),
      intactUntil: Number(stored.intact_until),
      reconciledUntil: Number(stored.reconciled_until ?? stored.intact_until),
      erasedUntil: Number(stored.erased_until ?? 0),
      unerased: Object.keys(stored).flatMap((field) =>
        field.startsWith(UNERASED) ? field.slice(UNERASED.length) : [],
      ),
      surelyLostAt: Number(stored.surely_lost_at ?? 0),
      databaseLostAt: Number(stored.database_lost_at ?? 0),
      loss: stored.cause && { at: Number(stored.lost_at), cause: stored.cause },
    };
    return this.known;
  }

  async checkWithDatabase(isManager: boolean): Promise<RecoveryState> {
    const { pass } = await this.check();
    const id = await (isManager && !this.namesDatabase ? this.#database.identify(pass) : this.#database.storedId());
    if (isManager) this.#database.expected ??= id;
    return this.#check(id);
  }

  async hold(pass: string, holder: string, ms: number, progress?: PassProgress): Promise<boolean> {
    const { redis, keys } = this.#connection;
    const fields = progress && Object.entries({ ...progress, open: pausesWork(progress.stage) ? 0 : 1 }).flat();
    return (await runScript(redis, hold, [keys.prefix, pass, holder, ms, ...(fields ?? [])])) === 1;
  }

  runsAfter(cursor: string): ReturnType<RecoveryStore['runsAfter']> {
    const { redis, keys } = this.#connection;
    const from = cursor === '' ? '-inf' : `(${cursor}`;
    return withStoreErrors(async () => {
      const scored = await redis.zrangebyscore(keys.runs, from, '+inf', 'WITHSCORES', 'LIMIT', 0, PAGE);
      const last = scored.at(-1) ?? '-inf';
      // Read again, so that the page has all runs of its last millisecond.
      return { ids: await redis.zrangebyscore(keys.runs, from, last), cursor: last, isLast: scored.length < 2 * PAGE };
    }, 'recovery');
  }

  forgottenUntil(): Promise<number> {
    return this.#database.forgottenUntil();
  }

  readonly forget = batched(PAGE, async (times: readonly number[]) => {
    // Advances `intactUntil`, so that a restart that loses nothing does not look like a return to before these times.
    await this.check();
    await this.#database.forget(Math.max(...times));
    return times.map(() => undefined);
  });

  async markUnerased(tenant: string): Promise<void> {
    const { redis, keys } = this.#connection;
    await writeAll(redis, keys.prefix, [['HSET', this.#stateKey, UNERASED + tenant, 1]]);
  }

  async markErased(tenant: string, at: number): Promise<void> {
    const { redis, keys } = this.#connection;
    await writeAll(redis, keys.prefix, [
      ['HDEL', this.#stateKey, UNERASED + tenant],
      ['HSET', this.#stateKey, 'erased_until', at],
    ]);
  }

  async historyMark(id: string): Promise<HistoryMark | undefined> {
    const { redis, keys } = this.#connection;
    const stored = await withStoreErrors(() => redis.hget(keys.task(id), TASK.history_mark.stored), 'recovery');
    return readMark(stored);
  }

  async markHistory(id: string, { length, digest }: HistoryMark): Promise<HistoryMark | undefined> {
    const { redis, keys } = this.#connection;
    return readMark(
      (await runScript(redis, markHistory, [keys.prefix, keys.task(id), length, digest])) as string | null,
    );
  }

  async unmarkHistory(id: string): Promise<void> {
    const { redis, keys } = this.#connection;
    await withStoreErrors(() => redis.hdel(keys.task(id), TASK.history_mark.stored), 'recovery');
  }

  async facts(id: string): Promise<TaskFacts | undefined> {
    const { redis, keys } = this.#connection;
    const [state, mark, movedFrom, reply, ...numbers] = await withStoreErrors(
      () => redis.hmget(keys.task(id), ...FACTS),
      'recovery',
    );
    const [token = 0, counted, submittedAt = 0, orderPosition = 0] = numbers.map(Number);
    const deaths = latestDeath({ deaths: counted, moved_from: movedFrom ?? undefined }) ?? 0;
    return state === null
      ? undefined
      : {
          state: state as TaskState,
          token,
          deaths,
          submittedAt,
          orderPosition,
          untrusted: mark ?? undefined,
          reply: reply ?? undefined,
        };
  }

  async conclude(id: string, conclusion: Conclusion): Promise<void> {
    const { status, reason = '', output = null, output_blob, error, untrusted, death } = conclusion;
    await this.#connection.execute(CONCLUDE, [
      id,
      status,
      reason,
      status === 'completed' ? JSON.stringify(output_blob ?? output) : '',
      output_blob === undefined ? 'output' : 'output_blob',
      JSON.stringify(error) ?? '',
      untrusted === undefined ? '' : markJson(untrusted),
      death || '',
    ]);
  }
}

function readMark(stored: string | null): HistoryMark | undefined {
  const [length, digest] = stored?.split(' ') ?? [];
  return digest === undefined ? undefined : { length: Number(length), digest };
}
