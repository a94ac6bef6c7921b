// Stores the lines of context.log with the task. Logging never waits, and a line that cannot be stored never fails the
// task.
import { reportFailure } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import type { HandlerLine, LineKeeper } from '../../../base/telemetry/handler-log.js';
import type { LogLevel } from '../../data/output/logs/contract.js';
import { encodeLine, isAtLeast } from '../../data/output/logs/rules.js';
import { MAX_LOG_LINES } from '../../data/output/rules.js';
import type { Author, Items } from '../../data/output/store.js';
import { type Appender, BATCH_BYTES } from '../../data/output/writer.js';
import type { CoreInstance } from '../../instance.js';

/** How long the end of an attempt waits for its lines. Writing continues after that. */
const FLUSH_MS = 1000;
/** How long after the end of its attempt a write is retried during an outage. */
const RETRY_MS = 60_000;

export interface AttemptLogsDeps {
  readonly instance: CoreInstance;
  readonly author: Author;
  readonly agent: string;
  /** The step whose code is calling. */
  readonly step: () => string | undefined;
}

export class AttemptLogs implements LineKeeper {
  readonly #deps: AttemptLogsDeps;
  #appender: Appender | undefined;
  /** The latest lines, while the store lags behind. Older ones would be dropped by the store anyway. */
  #backlog: Items[] = [];
  #skipped = 0;
  #draining: Promise<void> | undefined;
  /** By the monotonic clock. */
  #endedAt: number | undefined;

  constructor(deps: AttemptLogsDeps) {
    this.#deps = deps;
  }

  accepts(level: LogLevel): boolean {
    return isAtLeast(level, this.#deps.instance.config.MUSTER_TASK_LOG_LEVEL) && this.#appender?.refusal === undefined;
  }

  keep(line: HandlerLine): void {
    const { instance, author, agent, step } = this.#deps;
    const { clock } = instance.ports;
    const isOver = (): boolean => clock.monotonic() - (this.#endedAt ?? Infinity) > RETRY_MS;
    this.#appender ??= instance.outputWriter.open('logs', author, { isOver });
    const change = { items: [encodeLine({ ...line, at: Math.floor(clock.now()), agent })], step: step() };
    if (this.#backlog.length === 0 && this.#appender.pendingBytes < BATCH_BYTES) this.#appender.push(change);
    else if (this.#backlog.push(change) > MAX_LOG_LINES) {
      this.#backlog.shift();
      this.#skipped += 1;
    }
    // After the end, the next attempt or the exit of the process may be imminent.
    if (this.#backlog.length > 0 || this.#endedAt !== undefined) void this.#drain(this.#appender);
  }

  /** Starts to write the lines so far, without waiting for the next round. */
  send(): void {
    void this.#appender?.flush();
  }

  /** Call when the attempt has ended. See flush(). */
  end(): Promise<void> | undefined {
    this.#endedAt ??= this.#deps.instance.ports.clock.monotonic();
    return this.flush();
  }

  /** Resolves when the lines are stored, or after FLUSH_MS. undefined: there is nothing to wait for. */
  flush(): Promise<void> | undefined {
    const { clock } = this.#deps.instance.ports;
    if (this.#appender === undefined) return undefined;
    return within(clock, FLUSH_MS, this.#drain(this.#appender));
  }

  /** Writes until no line is left, including those that are logged meanwhile. */
  #drain(appender: Appender): Promise<void> {
    const drain = async (): Promise<void> => {
      do {
        await appender.flush();
        for (const change of this.#backlog.splice(0)) {
          appender.push({ ...change, skipped: this.#skipped });
          this.#skipped = 0;
        }
      } while (appender.pendingBytes > 0);
      this.#draining = undefined;
      // 'stale' is expected: another attempt has taken over.
      if (typeof appender.refusal === 'object')
        reportFailure(this.#deps.instance.emitter, 'store log lines', appender.refusal.error);
    };
    this.#draining ??= drain();
    return this.#draining;
  }
}
