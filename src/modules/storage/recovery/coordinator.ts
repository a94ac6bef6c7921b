// Decides which process runs a pass, and how long the callers of this process wait for it.

import { reportFailure } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { errorMessage } from '../../../base/errors/record.js';
import { overlay } from '../../../base/overlay.js';
import { partitionOf } from '../../../base/partitions.js';
import { isDenied } from '../../../base/postgres/errors.js';
import { type Cancel, systemClock as clock, sleep } from '../../../base/time/clock.js';
import { pausesWork, type RecoveryState } from '../../../core/ports/recovery/contract.js';
import { Recovering } from '../../../core/ports/recovery/errors.js';
import type { Recovery, RecoveryStore } from '../../../core/ports/recovery/store.js';
import { recover } from '../../../core/workflows/histories/recovery.js';
import type { RecoveryHost, RecoveryStores } from './ports.js';

/** How long a call waits for a pass. */
const WAIT_MS = 10_000;
/** The same while nothing shows a loss. The call then continues. */
const FIRST_WAIT_MS = 5000;
const POLL_MS = 25;
/** Other processes leave a pass to the managers for this long, since they may exit at any time. */
const MANAGER_FIRST_MS = 1500;
const RETRY_MS = 500;

const isUnconfigured = (stage: RecoveryState['stage']): boolean => stage === 'configuration';

interface Partition {
  readonly number: number;
  readonly store: RecoveryStore;
  isRunning?: boolean;
  /** When this process may try to run the pass again, on the monotonic clock. */
  retryAt: number;
  /** Why its latest try at a pass failed. */
  failure?: { readonly pass: string | undefined; readonly error: unknown } | undefined;
  /** The first pass took too long. */
  isOverdue?: boolean;
  /** The poll that the waiting calls share. */
  next?: Promise<RecoveryState> | undefined;
}

export class Coordinator implements Recovery {
  readonly #stores: RecoveryStores;
  readonly #partitions: readonly Partition[];
  readonly #instances = new Set<RecoveryHost>();
  #manager: { readonly instance: RecoveryHost; readonly signal: AbortSignal } | undefined;

  /** `stores`: without the barrier. */
  constructor(stores: RecoveryStores) {
    this.#stores = stores;
    this.#partitions = stores.recoveries!.map((store, number) => ({ number, store, retryAt: 0 }));
  }

  attach(instance: RecoveryHost): Cancel {
    this.#instances.add(instance);
    return () => void this.#instances.delete(instance);
  }

  /** An instance whose calls bypass the barrier. undefined: all have closed. */
  get insider(): RecoveryHost | undefined {
    const instance = this.#manager?.instance ?? this.#instances.values().next().value;
    return instance && overlay(instance, { ports: { ...instance.ports, tasks: this.#stores.tasks } });
  }

  async lead(instance: RecoveryHost, signal: AbortSignal): Promise<void> {
    this.#manager = { instance, signal };
    await waitForAll(
      this.#reachable.map(async (partition) => {
        const { stage } = await partition.store.check();
        if (stage !== 'done' || !partition.store.namesDatabase) this.#run(partition);
      }),
    );
  }

  /** Whether the latest check let work on this id continue, and no connection has broken since. */
  wasOpen(id: string): boolean {
    const [first, known] = [this.#first.store, this.#of(id).store.known];
    const lacksControls = first.isConnected && isUnconfigured(first.known?.stage ?? 'configuration');
    return known !== undefined && !pausesWork(known.stage) && !lacksControls;
  }

  /** Waits until work on this id may continue. Rejects with STORE_UNAVAILABLE. */
  open(id: string): Promise<RecoveryState> {
    const partition = this.#of(id);
    const own = this.#wait(partition, pausesWork);
    return partition === this.#first ? own : Promise.all([own, this.controlsRestored()]).then(([state]) => state);
  }

  configured(): Promise<RecoveryState> {
    return this.#wait(this.#first, isUnconfigured);
  }

  /** The same, except that the other partitions continue while the first is unavailable. */
  async controlsRestored(): Promise<void> {
    if (this.#reachable.includes(this.#first)) await this.configured();
  }

  /** Waits for the configuration unless its restoration fails. Rejects only if Redis is unavailable. */
  async configuredIfPossible(): Promise<void> {
    const first = this.#first;
    const state = await first.store.check();
    if (!isUnconfigured(state.stage) || state.isReadOnly) return;
    if (first.failure?.pass === state.pass) this.#run(first);
    // The pass reports its failure.
    else await Promise.allSettled([this.configured()]);
  }

  /** The same for a read. A Redis that rejects writes cannot be recovered, but stays readable. */
  async openForReading(id: string): Promise<void> {
    if (!(await this.#of(id).store.check()).isReadOnly) await this.open(id);
  }

  /** The same for work on all partitions. Of several, none delays the others: see unlessPaused() in barrier.ts. */
  async openAll(): Promise<RecoveryState[]> {
    if (this.#partitions.length === 1) return [await this.#wait(this.#first, pausesWork)];
    const checks = await Promise.allSettled(this.#reachable.map(({ store }) => store.check()));
    return checks.flatMap((check) => (check.status === 'fulfilled' ? check.value : []));
  }

  /** Recreates the workflow with this id if the pass may not have reached it. Resolves to whether Redis may have changed. */
  async recallWorkflow(id: string): Promise<boolean> {
    const before = this.#of(id).store.known;
    const { loss, stage, pass } = await this.open(id);
    if (loss === undefined) return false;
    const { insider } = this;
    if (stage === 'done' || insider === undefined) return before?.stage !== 'done' || before.pass !== pass;
    await recover(insider, id);
    return true;
  }

  async recall(ids: readonly string[]): Promise<void> {
    const recallOne = async (id: string): Promise<void> => {
      if (await this.recallWorkflow(id)) await this.#stores.archives![this.#of(id).number]!.restore(id);
    };
    await Promise.all([...new Set(ids)].map(recallOne));
  }

  async isComplete({ exceptLetters = false } = {}): Promise<boolean> {
    const states = await Promise.all(this.#partitions.map(({ store }) => store.check()));
    return states.every(({ stage }) => stage === 'done' || (exceptLetters && stage === 'dead letters'));
  }

  async completed(): Promise<void> {
    for (const partition of this.#partitions)
      if ((await this.#wait(partition, pausesWork)).loss !== undefined)
        await this.#wait(partition, (stage) => stage !== 'done');
  }

  /** It has the configuration. */
  get #first(): Partition {
    return this.#partitions[0]!;
  }

  /** The task store rejects an id whose partition this process does not know. */
  #of(id: string): Partition {
    return this.#partitions[partitionOf(id)] ?? this.#first;
  }

  /** The other partitions continue while one is unavailable. */
  get #reachable(): readonly Partition[] {
    return this.#partitions.filter(({ store }) => store.isConnected || this.#partitions.length === 1);
  }

  async #wait(partition: Partition, waitsIn: (stage: RecoveryState['stage']) => boolean): Promise<RecoveryState> {
    const began = clock.monotonic();
    let state = await partition.store.check();
    for (; waitsIn(state.stage); state = await this.#poll(partition)) {
      const { loss, now, stage } = state;
      const waitedMs = clock.monotonic() - began;
      const isOwnTurn = loss === undefined || Math.abs(now - loss.at) >= MANAGER_FIRST_MS;
      if (this.#manager !== undefined || isOwnTurn) this.#run(partition, !pausesWork(stage));
      const failure = partition.failure?.pass === state.pass ? partition.failure.error : undefined;
      const isLeftToManager = this.#needsManager(failure);
      if (loss === undefined) {
        // Plain tasks of a new installation do not depend on PostgreSQL.
        partition.isOverdue ||= waitedMs >= FIRST_WAIT_MS;
        if (failure !== undefined || partition.isOverdue || this.#instances.size === 0) return state;
      } else if (
        waitedMs >= (failure === undefined || isLeftToManager ? WAIT_MS : 2 * RETRY_MS) ||
        this.#instances.size === 0
      ) {
        if (isLeftToManager)
          throw Recovering(`the login of this process may not run the stage '${stage}', so a manager must be running`);
        throw Recovering(
          failure === undefined ? `it is at the stage '${stage}'` : errorMessage(failure).replace(/\.$/, ''),
        );
      }
    }
    return state;
  }

  /** An agent's role may not read the configuration. That is no fault, and a manager runs the pass instead. */
  #needsManager(failure: unknown): boolean {
    return this.#manager === undefined && isDenied((failure as Error | undefined)?.cause);
  }

  #poll(partition: Partition): Promise<RecoveryState> {
    partition.next ??= sleep(clock, POLL_MS).then(() => {
      partition.next = undefined;
      return partition.store.check();
    });
    return partition.next;
  }

  /** Continues the pass in the background, unless a process is doing so. */
  #run(partition: Partition, needsAll = false): void {
    const { insider: instance } = this;
    if (partition.isRunning || instance === undefined || clock.monotonic() < partition.retryAt) return;
    const { runPass } = require('./pass.js') as typeof import('./pass.js');
    const { store, number } = partition;
    const signal = this.#manager?.signal ?? instance.ending;
    const isManager = this.#manager !== undefined;
    partition.isRunning = true;
    void runPass({ instance, store, partition: number, isManager, runsAll: isManager || needsAll, signal })
      .then(
        () => {
          partition.failure = undefined;
        },
        (error) => {
          if (partition.failure === undefined && !signal.aborted && !this.#needsManager(error))
            reportFailure(instance.emitter, 'recovery', error);
          partition.failure = { pass: store.known?.pass, error };
        },
      )
      .finally(() => {
        partition.isRunning = false;
        partition.retryAt = clock.monotonic() + RETRY_MS;
      });
  }
}
