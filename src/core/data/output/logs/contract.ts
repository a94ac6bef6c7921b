// The log lines of a task, as readers see them.
import { z } from 'zod';
import { gives } from '../../../../base/validation/named-schemas.js';

/** From the lowest to the highest. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export const logLevel = z.enum(LOG_LEVELS);
export type LogLevel = z.infer<typeof logLevel>;

export const logLine = gives(
  'LogLine',
  z.strictObject({
    /** Identifies a line. */
    type: z.literal('line'),
    cursor: z.string().meta({ description: 'Opaque. Pass it as `after` to resume after this line.' }),
    /** The task that logged it. */
    task: z.string(),
    /** When it was logged. */
    at: z.string(),
    /** Its severity. */
    level: logLevel,
    /** Its message. */
    message: z.string(),
    /** The fields that were logged with the message. */
    fields: z.record(z.string(), z.unknown()).optional(),
    /** The attempt that logged it. */
    attempt: z.int(),
    step: z.string().optional().meta({ description: 'The step whose code logged the line.' }),
    /** The agent that ran the attempt. */
    agent: z.string(),
    truncated: z.literal(true).optional().meta({ description: 'The message or the fields were shortened.' }),
    dropped: z.int().optional().meta({ description: 'How many earlier lines of the task are no longer stored.' }),
  }),
);
export type LogLine = z.infer<typeof logLine>;

export const lastLogLines = z
  .array(logLine)
  .optional()
  .meta({ description: 'The last log lines of a task that has failed.' });

export interface LogOptions {
  /** The cursor of the last line that was received. Default: from the start. */
  readonly after?: string | undefined;
  /** Also reads the task's descendants. */
  readonly tree?: boolean | undefined;
  /** Waits for new lines until the task or tree has ended. */
  readonly follow?: boolean | undefined;
  /** The lowest level to read. Default: all stored lines. */
  readonly level?: LogLevel | undefined;
  /** Stops reading: the iterator rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
