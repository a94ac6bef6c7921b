// Describes a failed simulation as text: the broken guarantees, the plan, and what happened to the tasks concerned.
import { splitTaskId } from '../../../base/names.js';
import { faultText } from './faults.js';
import type { Entry } from './history.js';
import type { SimulationPlan, SimulationReport } from './simulate.js';

/** From a longer history, the lines in the middle are left out. */
const MAX_LINES = 60;

/** Formats a failed simulation. `command` is the command that reproduces it. */
export function tell(plan: SimulationPlan, report: SimulationReport, command: string): string {
  const { violations, history } = report;
  const about = new Set(violations.map(({ task }) => splitTaskId(task).run).filter((run) => run !== ''));
  const concerned = history.entries.filter((entry) => concerns(entry, about));
  return [
    `Seed ${plan.seed} breaks ${violations.length === 1 ? 'a guarantee' : `${violations.length} guarantees`}:`,
    ...violations.slice(0, 8).map(({ rule, task, text }) => `  ${rule}: ${task === '' ? '' : `${task}: `}${text}`),
    `Repeat it with: ${command}`,
    'The plan:',
    ...plan.operations.map(({ at, id, client, text }) => line(at, `client-${client}`, `${id}: ${text}`)),
    ...(plan.faults ?? []).map((fault) => line(fault.at, '!', faultText(fault))),
    'What happened:',
    ...cut(concerned.map((entry) => line(entry.at, entry.by, words(entry)))),
  ].join('\n');
}

function line(at: number, by: string, text: string): string {
  return `  ${String(at).padStart(6)} ${by.padEnd(11)} ${text}`;
}

function cut(lines: readonly string[]): readonly string[] {
  if (lines.length <= MAX_LINES) return lines;
  const half = MAX_LINES / 2;
  return [...lines.slice(0, half), `  ... ${lines.length - MAX_LINES} more ...`, ...lines.slice(-half)];
}

function concerns(entry: Entry, runs: ReadonlySet<string>): boolean {
  const of = (task: string): boolean => runs.size === 0 || runs.has(splitTaskId(task).run);
  switch (entry.what) {
    case 'fault':
    case 'rewound':
      return true;
    case 'asked':
      return false;
    case 'answered':
      return entry.code !== undefined || (entry.tasks ?? []).some(of);
    case 'told':
      return of(entry.task ?? entry.run ?? '');
    case 'limit':
    case 'scheduled':
    case 'probe':
    case 'probed':
      return runs.size === 0;
    default:
      return of(entry.task);
  }
}

function words(entry: Entry): string {
  switch (entry.what) {
    case 'fault':
      return `! ${entry.text}`;
    case 'asked':
      return `begins ${entry.operation}: ${entry.text}`;
    case 'answered':
      return `${entry.operation} ended: ${entry.code ?? (entry.tasks ?? []).join(' ')}`;
    case 'stored':
      return `${entry.task} is stored, ${entry.state}${entry.adopted ? ', from its message' : ''}`;
    case 'moved': {
      const attempt =
        entry.to === 'running' ? ` (attempt ${entry.attempt}, token ${entry.token}, ${entry.holder})` : '';
      return `${entry.task} ${entry.from} -> ${entry.to} by ${entry.command}${attempt}${entry.reason === undefined ? '' : ` ${entry.reason}`}`;
    }
    case 'settled':
      return `${entry.task} ${entry.verdict} with token ${entry.token}: ${entry.outcome}`;
    case 'handled':
      return `runs ${entry.task}, attempt ${entry.attempt}`;
    case 'told':
      return `gets the notice that ${entry.task ?? `run ${entry.run}`} is ${entry.status}`;
    case 'lent':
      return `${entry.task} has lent its slots at: ${entry.keys.join(', ') || 'none'}`;
    case 'limit':
      return `limit ${entry.key}: ${entry.most ?? 'none'}`;
    case 'scheduled':
      return `schedule ${entry.name} ${entry.outcome}${entry.moment === undefined ? '' : ` at ${entry.moment}`}: ${entry.fired} fired, ${entry.skipped} skipped`;
    case 'probe':
      return `${entry.holder} probes circuit breaker ${entry.breaker}`;
    case 'probed':
      return `${entry.holder} has probed circuit breaker ${entry.breaker}`;
    case 'rewound':
      return `! the store loses the last ${entry.byMs} ms: lost: ${entry.gone.join(' ') || 'none'}; in an earlier state: ${entry.back.map(({ task, state }) => `${task} ${state}`).join(', ') || 'none'}`;
  }
}
