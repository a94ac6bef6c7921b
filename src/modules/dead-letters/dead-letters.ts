// The dead-letter operations behind the CLI and the HTTP API.

import { deadLetterQueue } from '../../base/bus/topology.js';
import type { CoreInstance } from '../../core/instance.js';
import { currentActor } from '../../core/journal/actor.js';
import type { DeadLetter, ExportedLetter } from '../../core/queue/dead-letters/contract.js';
import { reportsOf } from '../../core/tasks/bus-only/reports.js';
import { changesInput } from '../../core/tasks/replay/ancestry.js';
import { waitForLetters } from './arrivals.js';
import { watchEventEnds } from './canary.js';
import { applyAssignment, applyPatch, type Editable, type Edited, edit, openForEdit } from './edit.js';
import { type EditManyOptions, type EditResult, editMany } from './edit-many.js';
import {
  addToJournal,
  type Discarded,
  discardLetters,
  type LetterDeps,
  type LetterWithBody,
  pagesOf,
  readBodies,
} from './find.js';
import { type LetterStats, statsOf } from './groups.js';
import { type Notice, noticeOf } from './notice.js';
import { type PlannedLetter, plannedJson } from './plan.js';
import { LetterReader } from './reader.js';
import { Replay, type ReplayOptions, type ReplayReport, withAwaited } from './replay.js';
import type { LetterFilter } from './rules/filter.js';
import type { LetterGroup } from './rules/groups.js';
import { type ScanResult, scanQueue } from './scan-queue.js';
import { IndexSync } from './sync-index.js';
import { exportLetters, type Imported, importLetters } from './transfer.js';

export type {
  DeadLetter,
  Editable,
  Edited,
  Imported,
  LetterFilter,
  LetterGroup,
  LetterStats,
  LetterWithBody,
  PlannedLetter,
  ReplayOptions,
  ReplayReport,
};
export { applyAssignment, applyPatch, plannedJson };

/** The result for one queue. `incomplete`: other consumers kept reading the queue, so messages may have been missed. */
export type Rebuilt = Omit<ScanResult, 'isWhole'> & { readonly incomplete?: true };

/** All operations on dead letters. Each change is written to the journal under `actor`. */
export class DeadLetters extends LetterReader {
  readonly #instance: CoreInstance;
  readonly #deps: LetterDeps;

  private constructor(instance: CoreInstance, deps: LetterDeps) {
    super({ ...deps, breakers: instance.ports.breakers });
    this.#instance = instance;
    this.#deps = deps;
  }

  static async of(instance: CoreInstance, actor = currentActor(instance.config)): Promise<DeadLetters> {
    const { ports, taskCommands, outcomes, emitter, config, values } = instance;
    const { bus, tasks, agents, workflows, schedules, letters, journal, clock, random, names } = ports;
    const common = { bus, tasks, agents, clock, random, emitter, taskCommands, prefix: config.MUSTER_PREFIX };
    const reports = await reportsOf(instance);
    const maxPayload = config.MUSTER_MAX_PAYLOAD;
    const deps = { ...common, workflows, letters, names, journal, outcomes, reports, maxPayload, values, actor };
    return new DeadLetters(instance, {
      ...deps,
      schedules,
      turns: ports.turns,
      async replayOutboxRow(body) {
        const { deliverRow, readRow } =
          require('../database/outbox/deliver.js') as typeof import('../database/outbox/deliver.js');
        return deliverRow(instance, readRow(body));
      },
      watchEventEnds: () => watchEventEnds(instance),
    });
  }

  /**
   * Reads a dead letter and its body by its id or its task's id. An input above `maxBytes` is not loaded from the blob
   * store. Rejects with LETTER_NOT_FOUND or LETTER_BUSY.
   */
  async show(id: string, maxBytes?: number): Promise<Editable> {
    await this.waitForIndex({ ids: [id], unreadable: false });
    return openForEdit(this.#deps, id, maxBytes);
  }

  async plan(options: ReplayOptions): Promise<PlannedLetter[]> {
    await this.#instance.ports.recovery?.completed();
    await this.waitForIndex(options.filter, { signal: options.signal });
    return Replay.plan(this.#deps, options);
  }

  /** The same replay, together with the superseded tasks that the selected ones wait for. It needs `force`. */
  async withSuperseded(options: ReplayOptions): Promise<ReplayOptions> {
    await waitForLetters(this.#deps, { tenant: options.filter.tenant }, { signal: options.signal });
    return { ...options, limit: undefined, filter: await withAwaited(this.#deps, options) };
  }

  async replay(options: ReplayOptions): Promise<ReplayReport & { readonly coming: number }> {
    // The last stage of a recovery holds the dead letters that must not be replayed.
    await this.#instance.ports.recovery?.completed();
    const onProgress = (done: number, of: number): void =>
      options.onProgress?.({ step: 'arriving', done, refused: 0, of });
    const coming = await this.waitForIndex(options.filter, { signal: options.signal, onProgress });
    const report = await Replay.run(this.#deps, options);
    return { ...report, left: report.left + coming, coming };
  }

  async notice({ letter, edits }: Editable): Promise<Notice> {
    return noticeOf(this.#deps, await this.#deps.agents.all(), letter, changesInput(edits));
  }

  edit(opened: Editable, payload: unknown, force?: string): Promise<Edited> {
    return edit(this.#deps, opened, payload, force);
  }

  editMany(letters: readonly DeadLetter[], options: EditManyOptions): Promise<EditResult[]> {
    return editMany(this.#deps, letters, options);
  }

  async discard(
    filter: LetterFilter,
    reason: string,
    limit?: number,
  ): Promise<Discarded & { readonly coming: number }> {
    await this.waitForIndex(filter);
    return { ...(await discardLetters(this.#deps, filter, reason, limit)), coming: this.coming };
  }

  async export(
    filter: LetterFilter,
    write: (line: ExportedLetter, of: number) => Promise<void> | void,
  ): Promise<{ exported: number; missing: number }> {
    await this.waitForIndex(filter);
    const { letters: of } = await statsOf(this.#deps, filter);
    return exportLetters(this.#deps, pagesOf(this.#deps, filter), of, write);
  }

  import(source: AsyncIterable<Buffer | string>, signal?: AbortSignal): Promise<Imported> {
    return importLetters(this.#deps, source, signal);
  }

  /** Rebuilds the index from the queues of `capabilities` and of every capability in the registry or the index. */
  async rebuild(
    capabilities: readonly string[] = [],
    onProgress?: (queue: string, seen: number) => void,
  ): Promise<Record<string, Rebuilt>> {
    const { prefix } = this.#deps;
    const named = capabilities.map((capability) => deadLetterQueue(prefix, capability));
    const queues = new Set([...(await indexSyncOf(this.#instance).queues()), ...named]);
    const swept: Record<string, Rebuilt> = {};
    for (const queue of queues) {
      const { isWhole, ...counts } = await scanQueue(this.#deps, queue, {
        onProgress: (seen) => onProgress?.(queue, seen),
      });
      swept[queue] = isWhole ? counts : { ...counts, incomplete: true };
    }
    const indexed = Object.values(swept).reduce((sum, each) => sum + each.indexed, 0);
    await addToJournal(this.#deps, {
      action: 'letter.rebuild',
      object: `${queues.size} queues`,
      outcome: `${indexed} indexed`,
    });
    return swept;
  }

  bodies(letters: readonly DeadLetter[], take: (opened: LetterWithBody) => void): Promise<void> {
    return readBodies(this.#deps, letters, take);
  }
}

/** Creates the reconciler of the index and the queues. */
export function indexSyncOf(instance: CoreInstance): IndexSync {
  return new IndexSync({
    ...instance.ports,
    emitter: instance.emitter,
    prefix: instance.config.MUSTER_PREFIX,
    capabilities: () => instance.registry.all().flatMap((agent) => agent.capabilities.map(({ name }) => name)),
    isLeader: () => instance.isLeader,
  });
}
