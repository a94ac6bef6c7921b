// Records the running tasks that repeat a call because of an outage, for `muster task why` and `muster status`.
import { inBackground } from '../../../base/async/service.js';
import { clip } from '../../../base/clip.js';
import { errorMessage } from '../../../base/errors/record.js';
import type { ExpiringStore } from '../../../base/expiring.js';
import { redactText } from '../../../base/telemetry/redact.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';

export interface OutageWait {
  readonly task: string;
  readonly step?: string | undefined;
  /** The instance that waits. The record is obsolete once another one holds the task. */
  readonly holder: string;
  /** The message of the last error. */
  readonly error: string;
  /** From the first error to the last. */
  readonly waitedMs: number;
}

/** By task. */
export type OutageWaits = ExpiringStore<OutageWait>;

/** The id under which the latest record of any task is repeated. */
const LATEST = '#latest';
/** A shorter wait is not recorded, and a longer one at this interval. */
const RECORD_EVERY_MS = 2000;
/** Longer than the timeout of any call to a server. */
const KEPT_MS = 40_000;
const MAX_ERROR_LENGTH = 1000;

interface RecorderDeps {
  readonly id: string;
  readonly ports: { readonly outageWaits: OutageWaits; readonly clock: Clock };
  readonly emitter: Emitter;
}

/** Records one wait. It writes in the background, because Redis may be the server that is unavailable. */
export class WaitRecorder {
  readonly #deps: RecorderDeps;
  readonly #waiter: Pick<OutageWait, 'task' | 'step'>;
  readonly #beganAt: number;
  #recordedMs = 0;
  #writing: Promise<unknown> | undefined;

  constructor(deps: RecorderDeps, waiter: Pick<OutageWait, 'task' | 'step'>) {
    this.#deps = deps;
    this.#waiter = waiter;
    this.#beganAt = deps.ports.clock.monotonic();
  }

  failed(thrown: unknown): void {
    const { id: holder, ports, emitter } = this.#deps;
    const waitedMs = Math.round(ports.clock.monotonic() - this.#beganAt);
    if (this.#writing !== undefined || waitedMs < this.#recordedMs + RECORD_EVERY_MS) return;
    this.#recordedMs = waitedMs;
    const wait = { ...this.#waiter, holder, error: errorMessage(thrown), waitedMs };
    this.#writing = storeWait(ports.outageWaits, wait).finally(() => {
      this.#writing = undefined;
    });
    inBackground(emitter, 'record an outage', this.#writing);
  }

  /** If another step of the task still waits, its next error restores the record. */
  end(): void {
    if (this.#recordedMs === 0) return;
    const { ports, emitter } = this.#deps;
    const removed = Promise.allSettled([this.#writing]).then(() => ports.outageWaits.delete(this.#waiter.task));
    inBackground(emitter, 'record an outage', removed);
  }
}

export async function storeWait(waits: OutageWaits, wait: OutageWait): Promise<void> {
  const error = clip(redactText(wait.error), MAX_ERROR_LENGTH);
  await Promise.all([wait.task, LATEST].map((id) => waits.put(id, { ...wait, error }, KEPT_MS)));
}

/** The wait that has failed most recently, unless it has ended. */
export async function latestWait(waits: OutageWaits): Promise<OutageWait | undefined> {
  const latest = await waits.find(LATEST);
  return latest && waits.find(latest.task);
}
