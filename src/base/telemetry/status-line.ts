// The lines in which a long-running process reports its start and its end. They are text, unless MUSTER_LOG_FORMAT=json
// makes them lines of the log.
import { fromEnvironment } from '../process/config.js';
import { systemClock } from '../time/clock.js';
import { redactText } from './redact.js';

/** Reads the environment, so that it also applies to the error about invalid settings. */
export const logsOnlyJson = (): boolean => fromEnvironment('MUSTER_LOG_FORMAT') === 'json' && !process.stderr.isTTY;

/** The line, with its line break. */
export function statusLine(text: string, level: 'info' | 'error' = 'info'): string {
  if (!logsOnlyJson()) return `${text}\n`;
  const time = new Date(systemClock.now()).toISOString();
  return `${JSON.stringify({ level, time, component: 'process', msg: redactText(text) })}\n`;
}
