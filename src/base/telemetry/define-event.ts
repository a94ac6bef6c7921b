// Declares events, which are named in the past tense. Each feature has an events.ts, and app/catalog.ts combines
// them. Logs, metrics, the live feed and AsyncAPI are all derived from these declarations.
import type { Meter } from './define-metric.js';

export type LineLevel = 'error' | 'warn' | 'info' | 'debug';

export interface EventKind<Data> {
  /** The log level. */
  readonly level: LineLevel;
  /** The log message. */
  readonly message: (event: Data) => string;
}

/** The metric updates for each of `Events`. See each feature's metrics.ts. */
export type Counts<Events> = {
  readonly [Name in keyof Events]?: Events[Name] extends EventKind<infer Data>
    ? (event: Data, metrics: Meter) => void
    : never;
};

/** An event that carries `Data`. */
export const event = <Data>(kind: EventKind<Data>): EventKind<Data> => kind;
