// The words for the state of a node and for its time segments. Pure functions.
import type { Execution, ExecutionNode, Segment } from '../../../modules/views/executions/contract.js';
import { duration, type Mark, markOf, OUTCOME_MARKS, SKIPPED } from '../format.js';

const WAITS: Readonly<Record<NonNullable<Segment['reason']>, readonly [Mark, string]>> = {
  dependencies: ['wait', 'waiting for dependencies'],
  schedule: ['wait', 'scheduled'],
  limit: ['hold', 'waiting at a limit'],
  budget: ['hold', 'waiting for budget'],
  tasks: ['run', 'waiting for its tasks'],
  sleep: ['hold', 'sleeping'],
  event: ['hold', 'waiting for an event'],
  approval: ['ask', 'awaiting approval'],
  vote: ['hold', 'waiting for a vote'],
  lock: ['hold', 'waiting for a lock'],
};

export const hasEnded = ({ state }: ExecutionNode): boolean =>
  state === 'completed' || state === 'dead' || state === 'cancelled' || state === 'expired';

/** The icon and label. */
export function statusOf(node: ExecutionNode): readonly [Mark, string] {
  // No compensation can take back an answer.
  if (node.undone && node.kind === 'model' && node.state !== 'dead') return ['off', 'discarded'];
  if (node.undone) return ['off', node.state === 'dead' ? 'failed, superseded' : 'undone'];
  if (node.outcome !== undefined)
    return [OUTCOME_MARKS[node.outcome], node.kind === 'event' ? 'timed out' : node.outcome];
  if (node.unread === 'answered') return ['wait', 'answered, waiting for an agent'];
  if (node.unread === 'expired') return ['late', 'expired'];
  if (node.skipped) return SKIPPED;
  if (node.state === 'dead') return ['dead', 'failed'];
  if (node.state === 'expired') return ['off', 'no longer stored'];
  const reason = hasEnded(node) ? undefined : node.segments.at(-1)?.reason;
  return reason === undefined ? markOf(node.state) : WAITS[reason];
}

export const isAsking = (node: ExecutionNode): boolean => statusOf(node)[0] === 'ask';

/** For an execution in progress, this is the most active thing that any of its nodes does. */
export function overallStatus({ state, nodes }: Execution): readonly [Mark, string] {
  if (state === 'completed') return ['done', 'Completed'];
  if (state === 'failed') return ['dead', 'Failed'];
  if (state === 'cancelled') return ['off', 'Cancelled'];
  const current = nodes.flatMap((node) => (hasEnded(node) ? [] : (node.segments.at(-1) ?? [])));
  if (current.some(({ kind }) => kind === 'running')) return ['run', 'Running'];
  if (current.some(({ reason }) => reason === 'approval')) return ['ask', 'Awaiting approval'];
  return current.some(({ kind }) => kind === 'queued') ? ['wait', 'Queued'] : ['hold', 'Waiting'];
}

/** Such as 'Attempt 2: failed after 1.2 s'. */
export function segmentText({ kind, from, to, attempt, failed, reason }: Segment): string {
  const what = {
    queued: 'queued for',
    running: failed ? 'failed after' : 'ran for',
    retry_delay: 'retry delay of',
    waiting: `${reason === undefined ? 'waiting' : WAITS[reason][1]},`,
  }[kind];
  return `${attempt === undefined ? '' : `Attempt ${attempt}: `}${what} ${duration(to - from)}`;
}

/** Such as '297 completed, 3 failed'. `states`: the number of nodes in each state. */
export function countsText(states: Readonly<Partial<Record<ExecutionNode['state'], number>>>): string {
  const counts = new Map<string, number>(Object.values(COUNTED_AS).map((word) => [word, 0]));
  for (const [state, word] of Object.entries(COUNTED_AS))
    counts.set(word, counts.get(word)! + (states[state as ExecutionNode['state']] ?? 0));
  return [...counts].flatMap(([word, n]) => (n === 0 ? [] : `${n.toLocaleString('en')} ${word}`)).join(', ');
}

const COUNTED_AS: Readonly<Record<ExecutionNode['state'], string>> = {
  completed: 'completed',
  dead: 'failed',
  cancelled: 'cancelled',
  running: 'running',
  retrying: 'retrying',
  ready: 'queued',
  dispatched: 'queued',
  blocked: 'waiting',
  scheduled: 'waiting',
  limited: 'waiting',
  suspended: 'waiting',
  expired: 'no longer stored',
};
