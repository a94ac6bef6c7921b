// A workflow's timeline: finished steps, steps in progress, and restoring to an earlier step.
import { useRef, useState } from 'preact/hooks';
import { describeError } from '../base/errors/describe.js';
import { blobText } from '../features/values/rules.js';
import type { WorkflowState, WorkflowStep } from '../features/workflows/contract.js';
import { decisionText } from '../features/workflows/decision-text.js';
import { get } from './api.js';
import { Action, Ago, ask, Code, Elapsed, Mark, post, WithData } from './components.js';
import { count, duration, type Mark as MarkKind } from './format.js';
import { type Loaded, useLoad } from './load.js';
import { at } from './router.js';
import { saved } from './saved.js';
import { type Entry, isStep, runAgain, stepsInProgress, timelineOf } from './timeline.js';
import type { Page } from './types.js';
import './workflow.css';

/** The result is empty if the task is not a workflow. */
export const useWorkflow = (id: string | undefined): Loaded<Page<WorkflowState>> =>
  useLoad(id === undefined ? undefined : `/api/v1/workflows?id=${encodeURIComponent(id)}`);

export const pathOf = (id: string): string => `/api/v1/workflows/${encodeURIComponent(id)}`;

export const nameOf = ({ type, pattern }: WorkflowState): string => pattern ?? type;

/** The icon and label for a workflow's state. */
export function stateOf({ status, phase, paused, doing }: WorkflowState): readonly [MarkKind, string] {
  if (status === 'completed') return ['done', 'completed'];
  if (phase === 'cancelled') return ['off', 'cancelled'];
  if (status === 'failed') return ['dead', 'failed'];
  if (doing.some((step) => step.waits_for === 'approval')) return ['ask', 'awaiting approval'];
  if (paused) return ['hold', 'paused'];
  if (doing.some((step) => step.inbox !== undefined)) return ['hold', 'waiting for a message'];
  if (doing.some((step) => step.waits_for === 'event')) return ['hold', 'waiting for an event'];
  return phase === 'waiting' && !doing.some((step) => step.waits_for === 'task')
    ? ['hold', 'waiting']
    : ['run', 'running'];
}

/** Entries per load. More are loaded on demand, because a timeline can have 100,000. */
const PAGE_SIZE = 200;

interface StepsProps {
  readonly workflow: WorkflowState;
  readonly reload: () => void;
}

export function Steps({ workflow, reload }: StepsProps) {
  const { workflow_id: id, steps: total, doing, paused, status } = workflow;
  const [max, setMax] = useState(PAGE_SIZE);
  const first = useRef(total);
  const steps = useSteps(id, Math.max(0, first.current - max), max);
  const isOver = status === 'completed' || status === 'failed';
  return (
    <WithData of={steps}>
      {(found) => {
        const entries = timelineOf(found);
        const now = stepsInProgress(doing, entries);
        return (
          <>
            {total > max && (
              <p>
                <button
                  type="button"
                  onClick={() => {
                    first.current = total;
                    setMax(max + PAGE_SIZE);
                  }}
                >
                  Earlier steps
                </button>
              </p>
            )}
            <ol class="steps" aria-label="Steps">
              {entries.map((entry) => (
                <Step
                  key={entry.step.number}
                  entry={entry}
                  restore={
                    status !== 'completed' && entry.fate === undefined && isRestorable(entry.step) ? (
                      <Restore id={id} to={entry.step} again={again(entries, now, entry.step)} reload={reload} />
                    ) : null
                  }
                />
              ))}
              {now.map((step) => (
                <StepInProgress key={step.name} step={step} />
              ))}
              {!isOver && paused && now.length === 0 && (
                <li class="now">
                  <Mark kind="hold" /> <span class="what">Paused before its next step</span>
                </li>
              )}
            </ol>
            {entries.length === 0 && now.length === 0 && <p class="soft">No steps have started yet.</p>}
          </>
        );
      }}
    </WithData>
  );
}

/** The timeline's tail, from entry `from`. The timeline is append-only, so reloads fetch only new entries. */
function useSteps(id: string, from: number, max: number): Loaded<readonly WorkflowStep[]> {
  const known = useRef<{ from: number; max: number; items: readonly WorkflowStep[] } | undefined>(undefined);
  const path = (after: number): string => `${pathOf(id)}/steps?limit=${PAGE_SIZE}&after=${after}`;
  // Including `max` in the key forces a reload when it changes.
  return useLoad(`${path(from)}#${max}`, async () => {
    const { current } = known;
    const before = current?.from === from && current.max === max ? current.items : [];
    if (saved !== undefined && before.length > 0) return before;
    const address = path(before.at(-1)?.number ?? from);
    const items = [...before];
    let page = await get<Page<WorkflowStep>>(address);
    items.push(...page.items);
    while (page.next !== undefined) {
      page = await get<Page<WorkflowStep>>(`${address}&cursor=${encodeURIComponent(page.next)}`);
      items.push(...page.items);
    }
    known.current = { from, max, items: items.slice(-max) };
    return known.current.items;
  });
}

const isRestorable = (step: WorkflowStep): boolean => isStep(step) || step.kind === 'checkpoint';

const again = (entries: readonly Entry[], now: WorkflowState['doing'], { number }: WorkflowStep): readonly string[] => [
  ...new Set([...runAgain(entries, number), ...now.map(({ name }) => name)]),
];

interface RestoreProps {
  readonly id: string;
  readonly to: WorkflowStep;
  /** The steps that then run again. */
  readonly again: readonly string[];
  readonly reload: () => void;
}

function Restore({ id, to: { name, number }, again: names, reload }: RestoreProps) {
  if (names.length === 0) return null;
  const shown = names.slice(0, 10).map((each) => `'${each}'`);
  const others = names.length > shown.length ? ` and ${count(names.length - shown.length, 'more step')}` : '';
  const restore = async (): Promise<void> => {
    const answer = await ask(
      `Restore the workflow to its state after '${name}'? Then ${shown.join(', ')}${others} ${names.length === 1 ? 'runs' : 'run'} again. Earlier effects are not undone.`,
      { kind: 'sure', ok: 'Restore' },
    );
    if (answer !== undefined) await post(`${pathOf(id)}/restore`, { step: number }).then(reload);
  };
  return (
    <p class="actions left">
      <Action label="Restore to after this step…" run={restore} />
    </p>
  );
}

const DISPOSITION_LABELS = {
  failed: '',
  repeated: 'failed, ran again',
  undone: 'undone',
  restored: 'runs again',
} as const;

function Step({ entry: { step, fate }, restore }: { readonly entry: Entry; readonly restore: preact.ComponentChild }) {
  const { kind, agent, attempts, duration_ms: ms, error, task, output, state, question, decision, at: endedAt } = step;
  const mark = error !== undefined ? 'dead' : fate !== undefined || !isStep(step) || output === false ? 'off' : 'done';
  const shown =
    kind === 'restore'
      ? `${agent} restored the workflow to after '${step.name}'`
      : kind === 'undo'
        ? 'Undoing steps'
        : (step.name ?? `${agent} changed the state`);
  return (
    <li class={fate === undefined || fate === 'failed' ? '' : 'past'}>
      <details>
        <summary data-row>
          <Mark kind={mark} />
          <span class="what">{shown}</span>
          {fate !== undefined && DISPOSITION_LABELS[fate] !== '' && (
            <span class="chip">{DISPOSITION_LABELS[fate]}</span>
          )}
          <span class="result">{outcomeSummary(step)}</span>
          {attempts !== undefined && attempts > 1 && <span class="took">{attempts} attempts</span>}
          {isStep(step) && agent !== undefined && <span class="took mono who">{agent}</span>}
          <span class="took">{ms !== undefined && duration(ms)}</span>
        </summary>
        <div>
          <p class="soft">
            {KINDS[kind]}
            {agent !== undefined && (
              <>
                {' '}
                by <span class="mono">{agent}</span>
              </>
            )}
            {attempts !== undefined && attempts > 1 && `, ${attempts} attempts`}, ended <Ago at={endedAt} />.{' '}
            {task !== undefined && <a href={at(['runs', task])}>View task</a>}
          </p>
          {error !== undefined && <Code label={error.code}>{error.message}</Code>}
          {question !== undefined && <Code label="Question">{question}</Code>}
          {decision?.comment !== undefined && <Code label="Comment">{decision.comment}</Code>}
          {decision?.data !== undefined && <Code label="Data">{JSON.stringify(decision.data, null, 2)}</Code>}
          {output != null && typeof output !== 'boolean' && (
            <Code label="Result">{typeof output === 'string' ? output : JSON.stringify(output, null, 2)}</Code>
          )}
          {state !== undefined && <Code label="Resulting state">{JSON.stringify(state, null, 2)}</Code>}
          {restore}
        </div>
      </details>
    </li>
  );
}

const KINDS: Readonly<Record<WorkflowStep['kind'], string>> = {
  step: 'Code step',
  task: 'Task step',
  approval: 'Approval',
  sleep: 'Sleep',
  event: 'Event',
  vote: 'Vote',
  lock: 'Lock',
  update: 'State update',
  checkpoint: 'Checkpoint',
  change: 'State change',
  restore: 'Restore',
  repeat: '',
  undo: 'Compensation',
};

/** A one-line summary of a step's outcome. CSS truncates it to fit. */
function outcomeSummary({ kind, output, output_blob, error, state, decision }: WorkflowStep): string {
  if (error !== undefined) return describeError(error).slice(0, 200);
  if (decision !== undefined) return decisionText(decision).slice(0, 200);
  if (output_blob !== undefined) return blobText(output_blob);
  if (kind === 'approval') return output === true ? 'approved' : 'not approved';
  if (kind === 'event' && output === undefined) return 'timed out';
  if (kind === 'vote') return String((output as { decision?: unknown } | undefined)?.decision ?? '');
  const value = kind === 'update' || kind === 'change' ? state : output;
  return value == null ? '' : (typeof value === 'string' ? value : JSON.stringify(value)).slice(0, 200);
}

const WAITS = {
  step: 'in progress',
  update: 'in progress',
  task: 'waiting for its task',
  approval: 'awaiting approval',
  event: 'waiting for this event',
  sleep: 'sleeping',
  vote: 'waiting for the vote',
  lock: 'waiting for a lock',
} as const;

function StepInProgress({
  step: { name, since, waits_for: waits, task, kind, inbox },
}: {
  readonly step: WorkflowState['doing'][number];
}) {
  return (
    <li class="now">
      <Mark kind={waits === 'approval' ? 'ask' : waits === 'event' ? 'hold' : 'run'} />
      <span class="what">{name}</span>
      <span class="result">
        {task !== undefined ? (
          <a href={at(['runs', task])} data-row>
            waiting for its task
          </a>
        ) : inbox !== undefined ? (
          'waiting for a message'
        ) : (
          WAITS[kind ?? waits ?? 'step']
        )}
      </span>
      <span class="took">
        <Elapsed from={since} />
      </span>
    </li>
  );
}
