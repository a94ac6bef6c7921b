// Removes the references of tasks that no longer need a tree's artifacts, a session or a thread, so that retention
// applies to those again.

import { CHECK_INTERVAL_MS } from '../../../core/data/blobs/store.js';
import type { Referred } from '../../../core/ports/retention/store.js';
import { SESSION_REFERRER } from '../../../core/ports/retention/store.js';
import { tasksWithLetters } from '../../../core/queue/dead-letters/store.js';
import { survivorsOf } from '../../../core/queue/task/merged.js';
import type { RetentionStores } from './ports.js';

/** Events wait in the queue of a trigger for 30 days, and their referrer covers one day. */
const EVENTS_MS = 31 * 86_400_000;

type TasksWithLetters = () => Promise<ReadonlySet<string>>;

/** Yields after each page of subjects. */
export async function* releaseReferences(ports: RetentionStores, which: 'due' | 'all'): AsyncGenerator<void> {
  // A task that is missing now may yet be restored.
  if ((await ports.recovery?.isComplete()) === false) return;
  let read: ReturnType<TasksWithLetters> | undefined;
  const withLetters = () => (read ??= tasksWithLetters(ports.letters));
  for await (const page of ports.retention.referred(which)) {
    await Promise.all(page.map((referred) => release(ports, referred, withLetters)));
    yield;
  }
}

async function release(
  ports: RetentionStores,
  { subject, referrers }: Referred,
  withLetters: TasksWithLetters,
): Promise<void> {
  const { tasks = [], others = [] } = Object.groupBy(referrers, ({ task }) => (task[0] === '#' ? 'others' : 'tasks'));
  const ids = await survivorsOf(
    ports.tasks,
    tasks.map(({ task }) => task),
  );
  const times = ids.length === 0 ? [] : await ports.tasks.taskTimes(ids);
  const done: string[] = [];
  for (const [i, { task, ageMs }] of tasks.entries()) {
    const stored = times[i];
    const isUnfinished = stored !== undefined && stored.finishedAt === undefined;
    // A submission refers to an artifact before its task is stored, and a result may pass the artifact on.
    const holdsArtifact = subject.startsWith('blobs:') && (stored !== undefined || ageMs < CHECK_INTERVAL_MS);
    if (!isUnfinished && !holdsArtifact && !(await withLetters()).has(ids[i]!)) done.push(task);
  }
  for (const other of others) if (await isGone(ports, other)) done.push(other.task);
  if (done.length === 0 && referrers.length > 0) return;
  const isFree = await ports.retention.release(subject, done);
  if (isFree && subject.startsWith('session:')) await ports.sessions.applyRetention(subject.slice('session:'.length));
}

async function isGone({ sessions }: RetentionStores, { task: name, ageMs }: Referred['referrers'][number]) {
  if (!name.startsWith(SESSION_REFERRER)) return ageMs > EVENTS_MS;
  // A session refers to an artifact before it is stored.
  return ageMs > CHECK_INTERVAL_MS && (await sessions.ownerOf(name.slice(SESSION_REFERRER.length))) === undefined;
}
