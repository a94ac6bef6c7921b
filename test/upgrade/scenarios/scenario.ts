// A scenario: code that a release starts and that this version must finish. The same file runs in both versions, so it
// uses only the public API. A recorded scenario must keep its name, its code and the names of its steps.
import type { Context, Flow, Offer } from 'muster';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';

/** How long no process runs between the recording and the test. */
export const DOWNTIME_MS = 1_200_000;
/** The time that the recorder has from the start of the `isLast` scenarios until its snapshot. */
export const LAST_PHASE_MS = 30_000;
/** The durations of waits, by when they end. */
export const ENDS_IN_DOWNTIME_MS = DOWNTIME_MS / 2;
export const ENDS_AFTER_UPGRADE_MS = DOWNTIME_MS + LAST_PHASE_MS;
export const MONTH_MS = 30 * 86_400_000;
/** The recorded delay ladder: a message waits 100 ms * 2^n on level n. */
export const LADDER_LEVELS = 18;
export const LADDER_UNIT_MS = 100;
/** Results of more bytes are in the blob store. */
export const BLOB_THRESHOLD = 8192;
/** No agent takes the tasks of this capability. It is bus-only, so they hold their slots until they are cancelled. */
export const UNOFFERED = 'unoffered';

/** The input of a task: it records the effect `name` for its scenario, and returns `<name> done`. */
export interface Job {
  readonly scenario: string;
  readonly name: string;
  /** What the task does instead before the upgrade. */
  readonly before?: 'hangs' | 'fails';
  /** The delay that its failure requests before a retry. */
  readonly retryAfterMs?: number;
}

/** What the code of a scenario gets from its agent. */
export interface Script {
  /** Records an effect, and returns `<name> done`. */
  effect(name: string): string;
  /** Before the upgrade, runs until the process is killed. Afterwards it is effect(). */
  hangs(name: string): Promise<string>;
  /** Before the upgrade, throws an error with the code BROKEN. Afterwards it is effect(). */
  fails(name: string, retryAfterMs?: number): string;
  job(name: string, before?: Job['before']): Job;
}

export interface Scenario {
  readonly name: string;
  /** The first release that can record it. Default: 0.2.0. */
  readonly since?: '0.3.0' | '0.4.0' | '0.5.0' | '0.6.0' | '0.7.0';
  /** The first release that cannot reach its state any more. */
  readonly goneIn?: '0.3.0' | '0.7.0';
  /** Runs as the capability `flow`. */
  readonly workflow?: (flow: Flow, script: Script) => Promise<unknown>;
  /** Runs as the capability `handler`. */
  readonly handler?: (context: Context, script: Script) => Promise<unknown>;
  /** Capabilities that only this scenario needs. */
  readonly offers?: (scriptOf: (scenario: string) => Script) => readonly Offer[];
  /** It affects the whole installation, and so is arranged before all others. */
  readonly isFirst?: true;
  /** It has a wait of ENDS_AFTER_UPGRADE_MS, and so is arranged after all others. */
  readonly isLast?: true;
  /** In the release: reaches the state to record. The fleet is killed when all scenarios have. */
  readonly arrange: (s: BeforeUpgrade) => Promise<unknown>;
  /** In the release, after the fleet was killed. */
  readonly whileDown?: (s: BeforeUpgrade) => Promise<unknown>;
  /** In this version, with a manager and an agent running. */
  readonly check: (s: AfterUpgrade) => Promise<unknown>;
}
