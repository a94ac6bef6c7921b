// The table of steps in `muster workflow show` and `muster workflow steps`.

import { count } from '../../../../base/wording.js';
import { blobText } from '../../../../core/data/values/rules.js';
import { errorLine } from '../../../../core/tasks/rules/error-line.js';
import type { WorkflowState, WorkflowStep } from '../../../../core/workflows/histories/contract.js';
import { decisionText } from '../../../../core/workflows/histories/decision-text.js';
import {
  aiStepText,
  belongsToToolCall,
  Labels,
  modelResultOf,
  parseAiStep,
  readableName,
} from '../../../../integrations/ai/history/model-steps.js';
import { durationSince } from '../../../../modules/views/why/rules/snapshot.js';
import { table } from '../../output/output.js';

const MAX_RESULT = 60;

export interface StepTable {
  readonly workflow: Pick<WorkflowState, 'workflow_id' | 'doing'>;
  readonly steps: readonly WorkflowStep[];
  /** No later step has finished, so the waiting steps follow these. */
  readonly isLastPage: boolean;
  readonly showsBookkeeping?: boolean;
}

export function stepLines({ workflow, steps, isLastPage, showsBookkeeping = false }: StepTable): string[] {
  const { workflow_id: id, doing } = workflow;
  const own = new Set(steps.filter(onlyResemblesModelCall).map(({ name }) => name));
  const names = new Set([...steps, ...doing].flatMap(({ name }) => (name === undefined || own.has(name) ? [] : name)));
  const isHidden = (name = ''): boolean => !showsBookkeeping && belongsToToolCall(name, names);
  const labels = new Labels();
  for (const step of steps) labels.read(step);
  const readable = (name: string): string => (own.has(name) ? name : readableName(name, labels.of(name)));
  const shown = steps.filter(({ kind, name, error }) => kind !== 'step' || error !== undefined || !isHidden(name));
  const waiting = isLastPage ? doing.filter(({ kind, waits_for }) => (waits_for ?? kind ?? 'step') !== 'step') : [];
  const finishedRows = shown.map((step) => {
    const { number, name, names: listed = [], kind, duration_ms: ms, agent = '', attempts = 1 } = step;
    const named = name === undefined ? listed.filter((each) => !isHidden(each)).map(readable) : [readable(name)];
    return [
      String(number),
      kind === 'checkpoint' ? (name ?? '') : named.join(', '),
      step.fork_of === undefined ? kind : 'fork',
      ms === undefined ? '' : durationSince(new Date(0).toISOString(), ms),
      `${agent}${attempts > 1 ? `, attempt ${attempts}` : ''}`,
      shorten(resultOf(step)),
    ];
  });
  const waitingRows = waiting.map(({ name, kind, waits_for = kind }) => {
    const state = waits_for === 'approval' ? 'awaiting approval' : 'waiting';
    return ['', readable(name), kind ?? waits_for ?? '', '', '', state];
  });
  const rows = [...finishedRows, ...waitingRows];
  const hidden = steps.length - shown.length;
  const notes = [
    shown.some(({ number }, i) => number !== (shown[i - 1]?.number ?? 0) + 1) &&
      "'workflow step' and 'workflow restore' take these entry numbers. The others are internal records, such as the start of a wait.",
    hidden > 0 &&
      `Hidden: ${count(hidden, 'bookkeeping step')} of tool calls. See 'muster workflow steps ${id} --all'.`,
    waiting.some(({ waits_for }) => waits_for === 'approval') && `'muster task why ${id}' shows what to approve.`,
  ].filter((note) => note !== false);
  return [
    ...(rows.length === 0
      ? ['No steps have finished yet.']
      : table(['entry', 'step', 'kind', 'took', 'agent', 'result'], rows)),
    ...(notes.length === 0 ? [] : ['', ...notes]),
  ];
}

/** A user's own step may be called 'model 2'. */
const onlyResemblesModelCall = ({ name = '', output }: WorkflowStep): boolean =>
  parseAiStep(name)?.kind === 'model' && output !== undefined && modelResultOf(name, output) === undefined;

function resultOf({
  kind,
  name,
  output,
  output_blob,
  error,
  state,
  decision,
  fork_of,
}: WorkflowStep): string | undefined {
  if (fork_of !== undefined) return 'the entries above are copies';
  if (error !== undefined) return `failed: ${errorLine(error.message, MAX_RESULT - 'failed: '.length)}`;
  if (decision !== undefined) return decisionText(decision);
  if (output_blob !== undefined) return blobText(output_blob);
  if (kind === 'repeat') return 'runs again in the next attempt';
  return kind === 'undo' ? 'undone' : (aiStepText(name, output) ?? JSON.stringify(output ?? state));
}

const shorten = (result = ''): string =>
  result.length > MAX_RESULT ? `${result.slice(0, MAX_RESULT - 3)}...` : result;
