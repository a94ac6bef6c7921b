// Shows the progress of a long command on stderr: one line that is updated on a terminal, and occasional lines in a log.
import { systemClock } from '../../../base/time/clock.js';
import type { Output } from './output.js';

const TERMINAL_MS = 100;
const LOG_MS = 10_000;

/** The result may be called for every item. */
export function progressOf(output: Output): (text: () => string) => void {
  const isTerminal = !output.json && process.stderr.isTTY === true;
  let nextAt = isTerminal ? 0 : systemClock.monotonic() + LOG_MS;
  return (text) => {
    const now = systemClock.monotonic();
    if (now < nextAt) return;
    nextAt = now + (isTerminal ? TERMINAL_MS : LOG_MS);
    if (isTerminal) output.progress(text());
    else output.note(text());
  };
}
