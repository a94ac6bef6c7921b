// The interface between the loggers and a log backend such as Loki.

/** A destination for log lines besides stderr. */
export interface LogSink {
  /** If true, the lines are not written to stderr. */
  readonly replacesStderr?: boolean;
  /** `line`: JSON with `level` (a name) and `time` (ISO 8601, or ms). */
  write(line: string): void;
  /** Flushes for at most 3 s. Lines that Loki did not accept are still on stderr. */
  close(): Promise<void>;
}
