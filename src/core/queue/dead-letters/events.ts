// Dead-letter events: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const letterEvents = {
  /** A dead letter was queued and indexed. See docs/guides/dead-letters.md. */
  'letter.kept': event<{
    readonly letter: string;
    readonly capability: string;
    readonly reason: string;
    readonly queue: string;
  }>({
    level: 'debug',
    message: (e) => `dead letter ${e.letter} stored in ${e.queue}: ${e.reason}`,
  }),
  /** The dead letter was replayed. */
  'letter.redriven': event<{ readonly letter: string; readonly capability: string }>({
    level: 'debug',
    message: (e) => `dead letter ${e.letter} replayed`,
  }),
  /** The dead letter's payload was edited for its next replay. */
  'letter.edited': event<{ readonly letter: string; readonly capability: string; readonly task?: string }>({
    level: 'info',
    message: (e) => `dead letter ${e.letter} edited for its next replay`,
  }),
  /** The dead letter was discarded. */
  'letter.discarded': event<{ readonly letter: string; readonly capability: string; readonly reason: string }>({
    level: 'info',
    message: (e) => `dead letter ${e.letter} discarded: ${e.reason}`,
  }),
};
