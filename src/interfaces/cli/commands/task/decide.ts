// `muster task approve|refuse`, for one task or for all that match a filter.
//
// Invariant: with a filter, the command decides only the questions that it has shown. Each decision names its key, question
// and risk, so one that has changed since stays open.

import type { Client } from '../../../../app/client/client.js';
import { type StoreReader, storeReader } from '../../../../app/stores.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../../base/errors/record.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import { count } from '../../../../base/wording.js';
import type { ApprovalQuestion } from '../../../../core/tasks/approvals/contract.js';
import { questionsOf } from '../../../../core/tasks/approvals/questions.js';
import { isFinal, type Task } from '../../../../core/tasks/contract.js';
import { isWantedTask } from '../../../../core/tasks/queries/records.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { withRoot } from '../../../../core/tasks/views/list.js';
import { taskItems } from '../../../../modules/views/approvals/inbox.js';
import { approvalBelow } from '../../../../modules/views/why/approval-below.js';
import { openApprovalText } from '../../../../modules/views/why/rules/approval.js';
import { filterOf } from '../../../operations/backlog.js';
import { checked, perform } from '../../../operations/operation.js';
import { approveTask, refuseTask } from '../../../operations/tasks.js';
import { requireYes } from '../../input/ask.js';
import { readCount, readInput, readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Action, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { hasFilter, readSelection } from './selection.js';

type Named = { readonly task_id: string } & Partial<Pick<ApprovalQuestion, 'key' | 'question' | 'risk'>>;
type Answer = Pick<Task, 'id' | 'status'> & { readonly approved?: boolean; readonly refused?: boolean };
/** Validates a decision, and returns the call that makes it. */
type Decide = (named: Named) => (client: Client) => Promise<Answer>;

interface OpenQuestion extends ApprovalQuestion {
  readonly task: string;
  readonly name: string;
}

const PAGE = 200;
const MAX_QUESTIONS = 100_000;

export const taskApprove: Action = (output, [id], options) => {
  const data = optional(options, 'data', readInput);
  return decide(output, id, options, 'approved', (named) => {
    const given = checked(approveTask, { ...named, note: text(options, 'note'), data }, 'The approval');
    return (client) => perform(approveTask, cliCaller(client), given);
  });
};

export const taskRefuse: Action = (output, [id], options) =>
  decide(output, id, options, 'refused', ({ risk: _, ...named }) => {
    const given = checked(refuseTask, { ...named, reason: text(options, 'reason') }, 'The refusal');
    return (client) => perform(refuseTask, cliCaller(client), given);
  });

async function decide(
  output: Output,
  id: string | undefined,
  options: Options,
  done: 'approved' | 'refused',
  how: Decide,
): Promise<number> {
  if (id === undefined) return decideMany(output, options, done, how);
  if (hasFilter(options) || (options.dryRun ?? options.limit) !== undefined)
    throw InvalidInput('The id', 'give it alone, or as --id ID beside filters, --dry-run or --limit');
  const make = how({ task_id: readTaskId(id), key: text(options, 'key'), question: text(options, 'question') });
  return withClient(async (client) => {
    const answer = await make(client);
    if (answer[done] !== true) return reportUnanswered(output, client, answer);
    const next = isFinal(answer.status) ? `has ended (${stateName(answer.status)})` : 'resumes to handle the refusal';
    output.result(answer, () => `${answer.id} ${done}${done === 'refused' ? `; the task ${next}` : ''}`);
    return EXITS.ok.code;
  });
}

async function decideMany(
  output: Output,
  options: Options,
  done: 'approved' | 'refused',
  how: Decide,
): Promise<number> {
  if (!hasFilter(options))
    throw InvalidInput('The selection', 'it is empty; give an id, a filter such as --capability, or --all');
  const isDryRun = options.dryRun === true;
  const mustAsk = !isDryRun && options.yes !== true;
  if (mustAsk && process.stdin.isTTY !== true)
    throw InvalidInput(
      'The command',
      'it may decide many approvals; confirm it with --yes, or preview it with --dry-run',
    );
  const limit = readCount(text(options, 'limit') ?? String(MAX_QUESTIONS), '--limit', MAX_QUESTIONS);
  return withClient(async (client) => {
    const questions = await openQuestions(storeReader(client.instance), options, limit);
    const decisions = questions.map(({ task, key, question, risk }) => how({ task_id: task, key, question, risk }));
    const shown = questions.map((one) => ({ ...one, question: one.question && redactText(one.question) }));
    if (isDryRun || questions.length === 0) {
      const summary = `${count(questions.length, 'question')} would be ${done}`;
      output.result({ questions: shown, [done]: 0 }, () => [...shown.flatMap(questionLines), summary]);
      return EXITS.ok.code;
    }
    for (const line of shown.flatMap(questionLines)) output.note(line);
    if (mustAsk) await requireYes(`${count(questions.length, 'question')} will be ${done}. Continue?`, 'changed');
    const skipped: { task: string; key: string; problem: string }[] = [];
    for (const [i, { task, key }] of questions.entries()) {
      const problem = await decisions[i]!(client).then(
        (answer) => (answer[done] === true ? undefined : 'its question has changed, or is no longer open'),
        (error) =>
          ['INVALID_INPUT', 'TASK_NOT_FOUND'].includes(String(propertyOf(error, 'code')))
            ? errorMessage(error)
            : Promise.reject(error),
      );
      if (problem !== undefined) skipped.push({ task, key, problem });
    }
    const decided = questions.length - skipped.length;
    output.result({ questions: shown, [done]: decided, skipped }, () => [
      `${count(decided, 'question')} ${done}`,
      ...skipped.map(({ task, key, problem }) => `${task}, ${key}: not ${done}: ${problem}`),
    ]);
    return (skipped.length > 0 ? EXITS.conflict : EXITS.ok).code;
  });
}

/** Longest waiting first. `limit` counts tasks. */
async function openQuestions(stores: StoreReader, options: Options, limit: number): Promise<OpenQuestion[]> {
  const filter = await withRoot(stores.tasks, filterOf(readSelection(options)(await stores.now())));
  const [key, question] = [text(options, 'key'), text(options, 'question')];
  const found: OpenQuestion[][] = [];
  let after: string | undefined;
  do {
    const { items, next } = await taskItems(stores, PAGE, after, filter.tenant);
    const tasks = await Promise.all(items.map(({ id }) => stores.tasks.find(id)));
    for (const [i, item] of items.entries()) {
      const task = tasks[i];
      if (item.type !== 'task' || task === undefined || !isWantedTask(task, filter, task.error?.message)) continue;
      const name = [item.name, task.source_id, task.tenant && `of ${task.tenant}`].filter(Boolean).join(' ');
      const wanted = item.questions.filter(
        (one) => one.key === (key ?? one.key) && one.question === (question ?? one.question),
      );
      if (wanted.length > 0 && task.run === (filter.run ?? task.run))
        found.push(wanted.map((one) => ({ task: task.id, name, ...one })));
    }
    after = next;
  } while (after !== undefined && found.length < limit);
  return found.slice(0, limit).flat();
}

/** A question is indented, so that none can pass for another task. */
const questionLines = ({
  task,
  name,
  key,
  risk,
  kind,
  question = kind === 'start' ? 'May it start?' : key,
}: OpenQuestion): string[] => [
  `${task} (${name})${kind === 'start' ? '' : `, ${key}`}${risk === undefined ? '' : `, risk ${risk}`}:`,
  ...question.split('\n').map((line) => `  ${line}`),
];

/** Names the approval that the caller may have meant, and leaves it open. */
async function reportUnanswered(output: Output, client: Client, answer: Pick<Task, 'id' | 'status'>): Promise<number> {
  const { id, status } = answer;
  const { tasks, now } = storeReader(client.instance);
  const [task, nowMs] = await Promise.all([tasks.find(id), now()]);
  const [own] = task === undefined ? [] : await questionsOf(tasks, task, nowMs);
  const open = own === undefined ? task && (await approvalBelow(tasks, task, nowMs)) : { ...own, task: id };
  output.result(answer, () =>
    own === undefined
      ? `${id} is not awaiting approval; it is ${stateName(status)}`
      : `${id} has no open approval that matches; nothing was changed`,
  );
  if (open !== undefined) output.note(openApprovalText(open, { id }));
  return EXITS.conflict.code;
}
