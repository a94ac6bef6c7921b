// Reads the open questions of one task, with everything that an approver needs to answer them.
import { isoTime } from '../../../base/time/clock.js';
import { APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { TaskStore } from '../../stores.js';
import { isFinal, type Task } from '../contract.js';
import type { RequestedApproval } from '../effects/store.js';
import { QUESTION, REQUESTED, RISK, SCHEMA } from '../rules/approvals.js';
import type { ApprovalQuestion, DataTerms } from './contract.js';
import { kindOfKey } from './kinds.js';

type Store = Pick<TaskStore, 'observe'>;

export const startQuestion = (risk: number | undefined): ApprovalQuestion => ({
  kind: 'start',
  key: APPROVAL,
  ...(risk !== undefined && { risk }),
});

export async function questionsOf(tasks: Store, task: Task, now: number): Promise<ApprovalQuestion[]> {
  const { id, status, waiting_for: targets } = task;
  if (isFinal(status)) return [];
  if (status === 'blocked') return targets.includes(APPROVAL) ? [startQuestion(task.risk)] : [];
  // A task that was suspended in format 1 has no other record of its request.
  const prefix = `${APPROVAL}:`;
  const awaited = targets.flatMap((target) => (target.startsWith(prefix) ? target.slice(prefix.length) : []));
  return handlerQuestions(tasks, id, awaited, now);
}

/** What the handler's approval requires of its data. */
export async function dataTermsOf(tasks: Store, id: string, key: string): Promise<DataTerms> {
  const [schema] = await readEffects(tasks, id, [SCHEMA + key]);
  return termsIn(schema);
}

/** Empty if the task is not stored. */
export async function readEffects(tasks: Store, id: string, keys: readonly string[]) {
  const task = keys.length === 0 ? undefined : await tasks.observe({ id, keys });
  return task?.outcome === 'seen' ? task.values : [];
}

function termsIn(stored: string | undefined): DataTerms {
  if (!stored) return {};
  const { json, isOptional, rejected } = JSON.parse(stored) as NonNullable<RequestedApproval['schema']>;
  return { schema: json as DataTerms['schema'], needs_data: !isOptional, ...(rejected && { rejected }) };
}

/** The unanswered questions among those that the handler has requested and those in `awaited`, sorted by key. */
export async function handlerQuestions(
  tasks: Store,
  id: string,
  awaited: readonly string[],
  now: number,
): Promise<ApprovalQuestion[]> {
  const read = (keys: readonly string[]) => readEffects(tasks, id, keys);
  const [requested = '[]'] = await read([REQUESTED]);
  const expiries = new Map([
    ...awaited.map((key) => [key, 0] as const),
    ...(JSON.parse(requested) as [string, number][]),
  ]);
  const questions = [...expiries.keys()].sort().map(async (key): Promise<ApprovalQuestion[]> => {
    const until = expiries.get(key)!;
    if (until !== 0 && now >= until) return [];
    const prefixes = [`${APPROVAL}:`, `${REFUSAL}:`, QUESTION, RISK, SCHEMA];
    const [approval, refusal, question, risk, schema] = await read(prefixes.map((prefix) => prefix + key));
    if (approval !== undefined || refusal !== undefined) return [];
    return [
      {
        kind: kindOfKey(key),
        key,
        ...(question && { question: JSON.parse(question) as string }),
        ...(risk && { risk: Number(risk) }),
        ...termsIn(schema),
        ...(until !== 0 && { expires_at: isoTime(until) }),
      },
    ];
  });
  return (await Promise.all(questions)).flat();
}
