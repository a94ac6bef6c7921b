// Formats the log lines of tasks.
import type { LogLevel, LogLine } from '../../../core/data/output/logs/contract.js';
import { droppedText, fieldsText } from '../../../core/data/output/logs/text.js';
import { paint, printable } from './output.js';

const COLORS: Readonly<Record<LogLevel, (text: string) => string>> = {
  debug: paint.dim,
  info: String,
  warn: paint.yellow,
  error: paint.red,
};

/** Continuation lines are indented, so that a message cannot pass for another line. */
const indented = (text: string): string => printable(text).replaceAll('\n', '\n    ');

/** Returns a function that formats consecutive lines. It announces each new attempt. `isTree`: lines name their task. */
export function logFormatter(isTree: boolean): (line: LogLine) => string {
  const attempts = new Map<string, number>();
  return (line) => {
    const { task, at, level, message, step, attempt, agent, dropped, truncated } = line;
    const note = (text: string): string => paint.dim(`-- ${isTree ? `${task}: ` : ''}${text}`);
    const isNewAttempt = attempt !== (attempts.get(task) ?? 1);
    if (isNewAttempt) attempts.set(task, attempt);
    const parts = [
      paint.dim(at.slice(11, 23)),
      COLORS[level](level.padEnd(5)),
      isTree && paint.dim(task),
      step !== undefined && paint.dim(`[${indented(step)}]`),
      indented(message),
      indented(fieldsText(line)),
      truncated && paint.dim('(truncated)'),
    ];
    return [
      ...(dropped === undefined ? [] : [note(droppedText(dropped))]),
      ...(isNewAttempt ? [note(`attempt ${attempt} on ${agent}`)] : []),
      parts.filter(Boolean).join(' '),
    ].join('\n');
  };
}

/** The section that shows the last lines of a failed task. */
export function lastLinesText(logs: readonly LogLine[] = []): string[] {
  const [first] = logs;
  if (first === undefined) return [];
  return ['', paint.dim(`Last log lines (all: muster task logs ${first.task})`), ...logs.map(logFormatter(false))];
}
