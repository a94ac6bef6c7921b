// What the stream of an open turn cannot show, because no agent is running the task that would write it.

import { DEFERRING_CODES, OUTAGE_WAIT, RATE_LIMIT_WAIT } from '../../../core/queue/attempt/rules/verdict.js';
import { unofferedOf } from '../../../core/queue/deliver/rules/unoffered.js';
import { membersOf } from '../../../core/queue/graph/cancellation/members.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { APPROVAL, REFUSAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { parseAiStep } from '../../ai/history/model-steps.js';
import { progressOfTask } from '../../ai/history/tool-calls.js';
import type { MessagePart } from './contract.js';
import type { ChatDeps } from './ports.js';

const DELAYED = 'The answer is delayed. It continues automatically.';
const NO_AGENT = 'No agent is running at the moment. The answer continues automatically when one is back.';

/** A shorter silence is normal while a step is retried, and while a model works. */
const SILENT_MS = { retry: 5000, model: 45_000 };
const MAX_HISTORIES = 20;

/**
 * What to tell the user if a task of the turn has no agent, is deferred, waits to retry a step, or waits for a silent
 * model. Otherwise it is empty. `silentMs`: how long the stream of the turn has been silent.
 */
export async function delayOf(deps: ChatDeps, task: string, silentMs = 0): Promise<string> {
  const holds = async ({ id, status }: TreeTask): Promise<boolean> => {
    if (status === 'retrying')
      return [...DEFERRING_CODES, RATE_LIMIT_WAIT, OUTAGE_WAIT].includes((await deps.tasks.find(id))?.error?.code);
    if (status === 'ready') return (await deps.tasks.find(id))?.waits_for_breaker !== undefined;
    if (status === 'running' && silentMs >= SILENT_MS.model) {
      const { doing = {} } = (await deps.histories.workflows.find(id)) ?? {};
      if (Object.keys(doing).some((name) => parseAiStep(name)?.kind === 'model')) return true;
    }
    return Boolean((await progressOfTask(deps.histories, id))?.retries.size);
  };
  const states = ['ready', 'retrying', 'suspended', ...(silentMs >= SILENT_MS.retry ? ['running'] : [])];
  const members = (await membersOf(deps.tasks, task)).filter(({ status }) => states.includes(status));
  if (await lacksAgent(deps, members)) return NO_AGENT;
  return (await Promise.all(members.slice(0, MAX_HISTORIES).map(holds))).includes(true) ? DELAYED : '';
}

async function lacksAgent(deps: ChatDeps, tasks: readonly TreeTask[]): Promise<boolean> {
  const needed = tasks.filter(({ status }) => status !== 'suspended').map(({ capability }) => capability);
  if (needed.length === 0) return false;
  const online = (await deps.agents.all()).filter(({ status }) => status !== 'offline');
  return unofferedOf(needed, online).length > 0;
}

/** The part of an approval with the decision that its task has yet to receive. Any other part is returned as it is. */
export async function withDecision(deps: ChatDeps, part: MessagePart): Promise<MessagePart> {
  const { state, task, key } = Object(part.data);
  if (part.type !== 'data-approval' || state !== 'waiting' || typeof task !== 'string') return part;
  const seen = await deps.tasks.observe({ id: task, keys: [`${APPROVAL}:${key}`, `${REFUSAL}:${key}`] });
  const [approval, refusal] = seen.outcome === 'seen' ? seen.values : [];
  if ((approval ?? refusal) === undefined) return part;
  return { ...part, data: { ...Object(part.data), state: approval === undefined ? 'refused' : 'approved' } };
}
