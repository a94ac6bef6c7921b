// The actions that apply to a task or step in its present state, each with its API call and its command. Pure functions.
import type { Scope } from '../../../core/access/contract.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { Preview } from '../../../core/workflows/histories/preview-rewind.js';
import type { TaskDetails } from '../../../modules/views/details/contract.js';
import type { WhyAction } from '../../../modules/views/tasks/contract.js';
import { jsonIn } from '../form/values.js';
import { count } from '../format.js';
import { quoted } from '../programs.js';
import { budgetOf } from '../root-fields.js';
import type { Context } from './context.js';

export interface Offer {
  readonly label: string;
  /** The sentence that reports its success. */
  readonly done: string;
  readonly command: string;
  readonly path: string;
  /** `answer`: what the user has typed at the prompt. Throws an Error if it is invalid. */
  readonly body?: (answer: string) => object;
  readonly prompt?: {
    readonly text: string;
    readonly kind: 'line' | 'json' | 'sure';
    readonly ok: string;
    readonly check?: (text: string) => string | undefined;
  };
  /** A second prompt, whose answer is the `reason` of the body. */
  readonly reasonPrompt?: Offer['prompt'];
  readonly isMain?: boolean;
  /** It starts a workflow, whose page opens next. */
  readonly startsWorkflow?: boolean;
  /** The dead letter that it replays. */
  readonly letter?: string;
  /** The filters that the credentials need to select that dead letter. */
  readonly filters?: { readonly tenant?: string | undefined; readonly capability?: string | undefined };
}

const ENDED: readonly string[] = ['completed', 'dead', 'cancelled', 'expired'];
export const isEnded = ({ status }: Pick<Task, 'status'>): boolean => ENDED.includes(status);

const pathOf = (list: string, id: string, verb: string): string => `/api/v1/${list}/${encodeURIComponent(id)}/${verb}`;

export function taskOffers(details: TaskDetails, context: Context | undefined, scope?: Scope): Offer[] {
  const { task, why, workflow } = details;
  const verb = workflow?.paused ? 'resume' : 'pause';
  const pause = {
    label: workflow?.paused ? 'Resume' : 'Pause',
    done: `${workflow?.paused ? 'Resumed' : 'Paused'} the workflow ${task.id}.`,
    command: `muster workflow ${verb} ${task.id}`,
    path: pathOf('workflows', task.id, verb),
    isMain: workflow?.paused,
  };
  // A replay would fail again until the budget is raised.
  const isStarved = task.status === 'dead' && (details.budget?.status ?? 'available') !== 'available';
  return [
    ...raise(details),
    ...(why.action === undefined || isStarved ? [] : suggested(why.action, task, scope)),
    ...awaitedEvents(task).map((event) => send(task.id, event)),
    ...(workflow === undefined || isEnded(task) ? [] : [pause]),
    ...(REPRIORITIZABLE.includes(task.status) ? [priorityOffer(task.id, 'task')] : []),
    ...resolve(task),
    ...cancel(details, context),
  ];
}

const REPRIORITIZABLE: readonly string[] = ['blocked', 'scheduled', 'limited', 'ready', 'dispatched', 'retrying'];

function priorityOffer(id: string, of: 'task' | 'run'): Offer {
  return {
    label: of === 'run' ? 'Priority of the run…' : 'Change priority…',
    done: `Changed the priority of the ${of} ${id}.`,
    command: `muster task priority ${id} P1`,
    path: pathOf('tasks', id, 'priority'),
    body: (text) => ({ priority: text.toUpperCase() }),
    prompt: {
      text: `New priority of this ${of}, from P0 (most urgent) to P3`,
      kind: 'line',
      ok: 'Change',
      check: (text) => (/^p[0-3]$/i.test(text) ? undefined : 'Enter P0, P1, P2 or P3.'),
    },
  };
}

/** The actions on a whole unfinished run. */
export const runOffers = (id: string): Offer[] => [
  priorityOffer(id, 'run'),
  {
    label: 'Cancel the run…',
    done: `Cancelled the run ${id}.`,
    command: `muster task cancel ${id}`,
    path: pathOf('runs', id, 'cancel'),
    prompt: { text: 'Cancel all unfinished tasks of this run?', kind: 'sure', ok: 'Cancel the run' },
  },
];

export function stepOffers({ task }: TaskDetails, context: Context, name: string): Offer[] {
  const isAwaited = context.node.state === 'suspended' && awaitedEvents(task).includes(name);
  return isAwaited ? [send(task.id, name)] : [];
}

/** Excludes internal events, which start with '#'. */
const awaitedEvents = ({ waiting_for: targets }: Task): readonly string[] =>
  targets.flatMap((target) => /^#event:([^#].*)$/s.exec(target)?.[1] ?? []);

const send = (id: string, event: string): Offer => ({
  label: `Send '${event}'…`,
  done: `Sent '${event}' to ${id}.`,
  command: `muster workflow send ${id} ${quoted(event)}`,
  path: pathOf('workflows', id, 'events'),
  body: (text) => ({ event, ...(text !== '' && { data: JSON.parse(text) }) }),
  prompt: {
    text: `Data for the event '${event}', as JSON (optional)`,
    kind: 'json',
    ok: 'Send',
    check: (text) => Object(jsonIn(text)).problem,
  },
  isMain: true,
});

/** Only in a run, where other tasks wait for this one. A task that has failed with a dependency needs that repaired. */
function resolve({ id, key, status, reason, retired_by, waiting_for }: Task): Offer[] {
  const isRepairable = status === 'dead' && reason !== 'dependency_failed' && retired_by === undefined;
  if (key === '' || waiting_for.includes('#outcome') || (isEnded({ status }) && !isRepairable)) return [];
  return [
    {
      label: 'Skip…',
      done: `Skipped ${id}.`,
      command: `muster task skip ${id} --reason REASON`,
      path: pathOf('tasks', id, 'skip'),
      body: (text) => ({ reason: text }),
      prompt: {
        text: 'Reason for skipping this task. Its dependents run without its result.',
        kind: 'line',
        ok: 'Skip',
      },
    },
    {
      label: 'Complete…',
      done: `Stored the result of ${id}.`,
      command: `muster task complete ${id} --result JSON --reason REASON`,
      path: pathOf('tasks', id, 'complete'),
      body: (text) => ({ result: JSON.parse(text || 'null') }),
      prompt: {
        text: 'The result of this task, as JSON',
        kind: 'json',
        ok: 'Next',
        check: (text) => Object(jsonIn(text)).problem,
      },
      reasonPrompt: { text: 'Reason for completing this task', kind: 'line', ok: 'Complete' },
    },
  ];
}

function cancel({ task, workflow }: TaskDetails, context: Context | undefined): Offer[] {
  const open =
    context?.descendants.filter((node) => node.task === undefined && !ENDED.includes(node.state)).length ?? 0;
  if (isEnded(task) && open === 0) return [];
  const own = workflow === undefined ? 'task' : 'workflow';
  const below = `${count(open, 'unfinished task')} below it`;
  const what = isEnded(task) ? `the ${below}` : `this ${own}${open === 0 ? '' : ` and the ${below}`}`;
  const label = `Cancel ${open > 0 && workflow === undefined ? 'tree' : own}`;
  return [
    {
      label: `${label}…`,
      done: `Requested the cancellation of ${task.id}.`,
      command: `muster task cancel ${task.id}`,
      path: pathOf('tasks', task.id, 'cancel'),
      prompt: { text: `Cancel ${what}?${open === 0 ? '' : ' Detached tasks continue.'}`, kind: 'sure', ok: label },
    },
  ];
}

const MAX_NAMES = 10;

function listed(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMES).map((name) => `'${name}'`);
  return shown.join(', ') + (names.length > MAX_NAMES ? ` and ${count(names.length - MAX_NAMES, 'more step')}` : '');
}

export function rewindOffers(context: Context, previews: Readonly<Record<'restore' | 'fork', Preview>>): Offer[] {
  return [
    ...('again' in previews.restore ? restore(context, previews.restore.again) : []),
    ...('again' in previews.fork ? fork(context, previews.fork.again) : []),
  ];
}

function restore(context: Context, again: readonly string[]): Offer[] {
  const { workflow, step } = context.point!;
  const isCheckpoint = context.node.kind === 'checkpoint';
  if (again.length === 0 && !isCheckpoint) return [];
  const then = again.length === 0 ? '' : ` Then ${listed(again)} ${again.length === 1 ? 'runs' : 'run'} again.`;
  const text = `Restore the workflow to its state ${isCheckpoint ? 'at' : 'after'} '${context.node.name}'?${then} Earlier effects are not undone.`;
  return [
    {
      label: isCheckpoint ? 'Restore to this checkpoint…' : 'Restore to after this step…',
      done: `Restored ${workflow} to '${context.node.name}'.`,
      command: `muster workflow restore ${workflow} ${step}`,
      path: pathOf('workflows', workflow, 'restore'),
      body: () => ({ step }),
      prompt: { text, kind: 'sure', ok: 'Restore' },
    },
  ];
}

function fork(context: Context, again: readonly string[]): Offer[] {
  const { workflow, step } = context.point!;
  const isCheckpoint = context.node.kind === 'checkpoint';
  const which = again.length === 0 ? '' : `: ${listed(again)}`;
  const text = `Start a new workflow on the current code, from the state ${isCheckpoint ? 'at' : 'after'} '${context.node.name}'? All later steps run again for real, and repeat their effects${which}. This workflow is not changed.`;
  return [
    {
      label: isCheckpoint ? 'Fork at this checkpoint…' : 'Fork after this step…',
      done: `This is the new fork of ${workflow}.`,
      command: `muster workflow fork ${workflow} ${step}`,
      path: pathOf('workflows', workflow, 'forks'),
      body: () => ({ step }),
      prompt: { text, kind: 'sure', ok: 'Fork' },
      startsWorkflow: true,
    },
  ];
}

/** A budget that asks through this task is raised by answering its question. */
function raise({ task, budget, questions }: TaskDetails): Offer[] {
  if (budget === undefined || questions.some(({ kind }) => kind === 'budget')) return [];
  const isSpent = budget.status !== 'available';
  if (isSpent ? task.status === 'completed' : isEnded(task) || task.id !== budget.root) return [];
  const doubled = Object.entries(budget.limits).map(
    ([unit, limit]) => `${unit}=${Number((Math.max(limit, budget.spent[unit] ?? 0) * 2).toPrecision(3))}`,
  );
  const replay = isSpent && task.status === 'dead';
  return [
    {
      label: replay ? 'Raise the budget and replay…' : 'Raise the budget…',
      done: `Raised the budget of ${budget.root}.`,
      command: `muster budget raise ${budget.root} ${doubled.join(' ')}${replay ? ' --replay' : ''}`,
      path: pathOf('budgets', budget.root, 'raise'),
      body: (text) => ({ limits: budgetOf(text), replay }),
      prompt: { text: `New total limits, such as ${doubled.join(', ')}`, kind: 'line', ok: 'Raise' },
      isMain: isSpent,
    },
  ];
}

/** Queues, breakers and agents serve the whole fleet, and a dead letter is selected by its own capability. */
function isInScope(action: WhyAction, { id, capability }: Task, { capabilities }: Scope): boolean {
  if (action.do !== 'replay') return false;
  return capabilities === undefined || (action.letter === id && capabilities.includes(capability));
}

function suggested(action: WhyAction, task: Task, scope: Scope | undefined): Offer[] {
  if (scope !== undefined && !isInScope(action, task, scope)) return [];
  const { id, tenant, capability } = task;
  const filters = { ...(scope?.tenants && { tenant }), ...(scope?.capabilities && { capability }) };
  switch (action.do) {
    case 'replay':
      return [
        {
          label: action.letter === id ? 'Replay' : 'Replay the cause',
          done: `Replayed ${action.letter}.`,
          command: `muster dlq replay ${action.letter}`,
          path: '/api/v1/dead-letters/replay',
          body: () => ({ select: { ...filters, ids: [action.letter] } }),
          letter: action.letter,
          filters,
        },
      ];
    case 'resume':
      return [
        {
          label: `Resume ${action.capability}`,
          done: `Resumed ${action.capability}.`,
          command: `muster queue resume ${action.capability}`,
          path: pathOf('queues', action.capability, 'resume'),
          isMain: true,
        },
      ];
    case 'close_breaker':
      return [
        {
          label: 'Close the breaker…',
          done: `Closed the breaker ${action.breaker}.`,
          command: `muster breaker close ${quoted(action.breaker)} --reason REASON`,
          path: pathOf('breakers', action.breaker, 'close'),
          body: (reason) => ({ reason }),
          prompt: { text: `Reason for closing ${action.breaker}`, kind: 'line', ok: 'OK' },
        },
      ];
    case 'undrain':
      return [
        {
          label: `Undrain ${action.agent}`,
          done: `${action.agent} takes tasks again.`,
          command: `muster agent drain ${action.agent} --undo`,
          path: pathOf('agents', action.agent, 'undrain'),
        },
      ];
    default:
      return [];
  }
}
