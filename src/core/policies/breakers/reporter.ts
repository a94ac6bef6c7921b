// Reports a process's counts to the fleet in batches: successes twice a second, failures immediately. A successful call
// therefore costs no Redis command.

import { inBackground, reportFailure } from '../../../base/async/service.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { Circuit, Counted } from './circuit.js';
import type { ProberDeps } from './prober.js';
import type { BreakerReport } from './redis-store.js';

const REPORT_INTERVAL_MS = 500;
/** The minimum interval between reports of failures. */
const FAILURE_REPORT_INTERVAL_MS = 50;
const REPORT_AFTER_OUTAGE_MS = 1000;

/** A capability's fleet-wide breaker, and the reporting agent. While it is open, the agent's breaker stays closed. */
export interface Fleet {
  readonly name: string;
  readonly reporter: string;
  /** The breaker that opens instead of the reporter's own, until the fleet's opens. */
  readonly substitute?: () => string | undefined;
}
export interface ReportedCircuit {
  readonly circuit: Circuit;
  readonly fleet: Fleet | undefined;
}

export interface BreakerReporterDeps extends ProberDeps {
  readonly emitter: Emitter;
  readonly circuits: () => Iterable<ReportedCircuit>;
}

export class BreakerReporter {
  readonly #deps: BreakerReporterDeps;
  /** The open substitutes, each with the fleet's breaker that ends it. */
  readonly #substitutes = new Map<string, string>();
  #timer: { readonly cancel: Cancel; readonly at: number } | undefined;
  #reporting = false;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(deps: BreakerReporterDeps) {
    this.#deps = deps;
    deps.known.onChange(() => this.#closeSubstitutes());
  }

  /** Called after each count. */
  counted(failed: boolean): void {
    this.#schedule(
      failed ? FAILURE_REPORT_INTERVAL_MS - (this.#deps.clock.monotonic() - this.#reportedAt) : REPORT_INTERVAL_MS,
    );
  }

  #schedule(ms: number): void {
    if (this.#reporting || this.#stopped) return;
    const wait = Math.max(0, ms);
    const at = this.#deps.clock.monotonic() + wait;
    if (this.#timer !== undefined && this.#timer.at <= at) return;
    this.#timer?.cancel();
    const cancel = this.#deps.clock.after(wait, () => {
      this.#timer = undefined;
      void this.#report();
    });
    this.#timer = { cancel, at };
  }

  async #report(): Promise<void> {
    const { store, clock, emitter, circuits, accept } = this.#deps;
    const taken: { readonly circuit: Circuit; readonly counted: Counted }[] = [];
    const reports: BreakerReport[] = [];
    const substitutes: BreakerReport[] = [];
    for (const entry of circuits()) {
      const { succeeded, failed, tripped } = entry.circuit.counted;
      if (succeeded + failed === 0 && !tripped) continue;
      const counted = entry.circuit.take();
      taken.push({ circuit: entry.circuit, counted });
      const [first, own] = this.#reportsOf(entry, counted);
      reports.push(first);
      if (own === undefined) continue;
      const substitute = own.trip ? entry.fleet?.substitute?.() : undefined;
      reports.push(substitute === undefined ? own : { ...own, trip: false, succeeded: 0, failed: 0 });
      if (substitute !== undefined) substitutes.push({ ...own, name: substitute });
    }
    if (taken.length === 0) return;
    this.#reporting = true;
    this.#reportedAt = clock.monotonic();
    let back = true;
    try {
      const answers = await store.report([...reports, ...substitutes]);
      for (const answer of answers) accept(answer);
      for (const [n, { name, unless }] of substitutes.entries())
        if (answers[reports.length + n]?.changed === 'open') this.#substitutes.set(name, unless!);
      this.#closeSubstitutes();
    } catch (error) {
      // Redis is unavailable: keep counting, and report later.
      back = false;
      reportFailure(emitter, 'breakers', error);
      for (const { circuit, counted } of taken) circuit.giveBack(counted);
    }
    this.#reporting = false;
    const waiting = [...circuits()].map(({ circuit }) => circuit.counted);
    if (!back) this.#schedule(REPORT_AFTER_OUTAGE_MS);
    else if (waiting.some(({ failed, tripped }) => failed > 0 || tripped)) this.#schedule(FAILURE_REPORT_INTERVAL_MS);
    else if (waiting.some(({ succeeded }) => succeeded > 0)) this.#schedule(REPORT_INTERVAL_MS);
  }

  /** A tenant whose tasks fail on most agents is the cause, so this agent can serve the other tenants again. */
  #closeSubstitutes(): void {
    const { known, store, accept, emitter, instance: by } = this.#deps;
    for (const [name, fleet] of this.#substitutes) {
      // With a reason, an operator has taken over.
      const isOurs = known.isOpen(name) && known.state(name)?.reason === undefined;
      if (isOurs && !known.isOpen(fleet)) continue;
      this.#substitutes.delete(name);
      if (isOurs) inBackground(emitter, 'breakers', store.close(name, { by, reason: `${fleet} opened` }).then(accept));
    }
  }

  #reportsOf({ circuit, fleet }: ReportedCircuit, counted: Counted): [BreakerReport, own?: BreakerReport] {
    const { succeeded, failed, tripped, error } = counted;
    const success = succeeded > 0 ? circuit.success : undefined;
    const common = {
      succeeded,
      failed,
      rules: circuit.deps.rules,
      by: this.#deps.instance,
      random: this.#deps.random(),
      error,
    };
    if (fleet === undefined) return [{ ...common, name: circuit.name, trip: tripped, success }];
    const reporter = { id: fleet.reporter, failing: circuit.failing, outcomes: circuit.outcomes };
    return [
      // The fleet's breaker first: if all agents fail, it opens, and the agents' own breakers stay closed.
      { ...common, name: fleet.name, trip: tripped && circuit.failsBesidesWindow, reporter, success },
      { ...common, name: circuit.name, trip: tripped, unless: fleet.name },
    ];
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }
}
