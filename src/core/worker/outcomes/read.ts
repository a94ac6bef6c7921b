// Reads recent outcomes from the records of tasks, in Redis and in the archive.
//
// The journal and the dead letters have the same facts, but an agent's Redis user cannot read them, and they lack the
// marks of their tasks. An outcome therefore lasts as long as its task, and is erased with it.

import { inBatches } from '../../../base/in-batches.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { TaskCursor, TaskLookup } from '../../queue/task/lookup.js';
import { markOfResult, strictest, type Untrusted } from '../../queue/task/untrusted/contract.js';
import type { Task } from '../../tasks/contract.js';
import type { EffectStore } from '../../tasks/effects/store.js';
import type { PageFilter, TaskListing } from '../../tasks/queries/store.js';
import { DEFAULT_OUTCOMES, type OutcomeOptions, outcomeOptions, type RecentOutcome } from './contract.js';
import {
  hasEndedBadly,
  isAskedByHandler,
  type Lesson,
  lessonOfAnswer,
  lessonOfEnd,
  mayRead,
  PRIVATE_LABELS,
  type Reader,
} from './rules.js';

type Tasks = EffectStore & TaskListing & TaskLookup;

/** Per capability, a call examines this many of the latest tasks, and as many of the latest that did not complete. */
const WINDOW = 100;
/** The tasks that a reader may not see take up room in a page. */
const MAX_PAGES = 5;
/** Per task. */
const MAX_ANSWERS = 100;
/** The number of tasks whose answers are read concurrently. */
const GROUP = 20;

/** A candidate without `answer` is the end of the task. */
interface Candidate {
  readonly task: Task;
  readonly at: number;
  readonly answer?: Lesson;
}

/** Returns a copy. Throws INVALID_INPUT. */
export function checkedOptions(options: OutcomeOptions = {}): OutcomeOptions {
  checkOptions('recentOutcomes', options, outcomeOptions.shape);
  return validate(outcomeOptions, options, 'An option of recentOutcomes()');
}

/** Newest first. `onUntrusted` must mark the reader, and is awaited before a marked outcome is returned. */
export async function readOutcomes(
  tasks: Tasks,
  reader: Reader,
  { capabilities = [reader.capability], limit = DEFAULT_OUTCOMES, comments = false, untrusted }: OutcomeOptions,
  onUntrusted: (mark: Untrusted) => Promise<void>,
): Promise<RecentOutcome[]> {
  const isVisible = (task: Task): boolean => mayRead(reader, task, untrusted);
  const found = await Promise.all(
    [...new Set(capabilities)].map((capability) => latestTasks(tasks, filterFor(reader, capability), isVisible)),
  );
  // A handoff between two reads lists a task twice.
  const unique = [...new Map(found.flat().map((task) => [task.id, task])).values()];
  const candidates: Candidate[] = [];
  for (const some of inBatches(unique, GROUP)) {
    const group = await Promise.all(some.map((task) => candidatesOf(tasks, task, comments)));
    candidates.push(...group.flatMap((ofTask) => ofTask.sort(byNewest).slice(0, limit)));
  }
  const outcomes: RecentOutcome[] = [];
  for (const { task: listed, answer } of candidates.sort(byNewest)) {
    if (outcomes.length === limit) break;
    // Read after the answer, since the task may have been marked, erased or replaced after it was listed.
    const task = await tasks.find(listed.id);
    if (task?.submitted_at !== listed.submitted_at || !isVisible(task)) continue;
    const lesson = answer ?? lessonOfEnd(task);
    if (lesson === undefined || (lesson.kind !== 'failed' && !comments)) continue;
    const mark = markOfResult(task);
    const at = new Date(lesson.at).toISOString();
    outcomes.push({ ...lesson, at, task: task.id, capability: listed.capability, ...(mark && { untrusted: mark }) });
  }
  const mark = strictest(outcomes.map(({ untrusted }) => untrusted));
  if (mark !== undefined) await onUntrusted(mark);
  return outcomes;
}

const byNewest = (one: Candidate, other: Candidate): number => other.at - one.at;

/** Only narrows the search: mayRead() decides. */
function filterFor({ tenant, labels = {} }: Reader, capability: string): PageFilter {
  const own = Object.entries(labels).filter(([label]) => (PRIVATE_LABELS as readonly string[]).includes(label));
  return {
    capability,
    tenant,
    labels: Object.fromEntries(own),
    withOutcomes: true,
    limit: WINDOW,
    outline: true,
    hidesCursor: true,
  };
}

async function latestTasks(tasks: Tasks, filter: PageFilter, isVisible: (task: Task) => boolean): Promise<Task[]> {
  const latest = await scan(tasks, filter, isVisible);
  if (latest.next === undefined) return latest.found;
  // Otherwise a few successes would hide every earlier failure.
  const failed = await scan(tasks, { ...filter, states: ['dead', 'cancelled'] }, isVisible, latest.next);
  return [...latest.found, ...failed.found];
}

/** `next` is set if the last page was full. A short page with a cursor has reached the store's limit for one search. */
async function scan(tasks: Tasks, filter: PageFilter, isVisible: (task: Task) => boolean, from?: TaskCursor) {
  const found: Task[] = [];
  let next = from;
  for (let pages = 0; pages < MAX_PAGES && found.length < WINDOW; pages++) {
    const page = await tasks.page(filter, next);
    // A backlog must not hide the tasks that have run.
    found.push(...page.tasks.filter((task) => isVisible(task) && (task.attempt > 0 || hasEndedBadly(task))));
    next = page.tasks.length < filter.limit ? undefined : page.next;
    if (next === undefined) break;
  }
  return { found, next };
}

async function candidatesOf(tasks: Tasks, task: Task, comments: boolean): Promise<Candidate[]> {
  const candidates: Candidate[] = hasEndedBadly(task) ? [{ task, at: Date.parse(task.finished_at!) }] : [];
  if (!comments) return candidates;
  const keys = (await tasks.answerKeys(task.id)).filter(isAskedByHandler).slice(-MAX_ANSWERS);
  if (keys.length === 0) return candidates;
  const seen = await tasks.observe({ id: task.id, keys });
  for (const [i, text] of (seen.outcome === 'seen' ? seen.values : []).entries()) {
    const answer = text === undefined ? undefined : lessonOfAnswer(keys[i]!, JSON.parse(text));
    if (answer !== undefined) candidates.push({ task, at: answer.at, answer });
  }
  return candidates;
}
