// Follows a task until it has ended or needs its caller.
import type { Artifact, StreamResponse, TaskStatus } from '@a2a-js/sdk';
import type { Cancel } from '../../../base/time/clock.js';
import { News } from '../../../core/data/output/wakeups.js';
import { endsTurn } from './status.js';
import { artifactOf, type ShowOptions, STREAM, type TaskView } from './task-view.js';

/** Chunks and the end of a task are notified. Other changes of its status are polled, at intervals that grow. */
const FIRST_POLL_MS = 50;
const MAX_POLL_MS = 1000;

/**
 * Yields the status whenever it may have changed, and undefined if there may only be new chunks. The last status ends
 * the turn. Rejects with the reason of `signal`.
 */
async function* watch(
  view: TaskView,
  signal: AbortSignal,
  wantsChunks: boolean,
): AsyncGenerator<TaskStatus | undefined> {
  const { id: watcher, ports, outcomes, outputWakeups } = view.instance;
  const { id } = view.task;
  const news = new News();
  let cancelPoll: Cancel | undefined;
  const offs = [outcomes.onNotice(id, () => news.add(true)), () => cancelPoll?.()];
  try {
    if (wantsChunks) offs.push(await outputWakeups.listen(`chunks:${id}`, () => news.add(false)));
    await ports.tasks.watch(id, watcher);
    for (let ms = FIRST_POLL_MS; ;) {
      await news.next(signal);
      if (!news.take()) {
        yield undefined;
        continue;
      }
      cancelPoll?.();
      await view.refresh();
      const status = await view.status({ isShown: true });
      yield status;
      if (endsTurn(status)) return;
      cancelPoll = ports.clock.after(ms, () => news.add(true), 'poll');
      ms = Math.min(MAX_POLL_MS, ms * 1.5);
    }
  } finally {
    for (const off of offs) off();
  }
}

/** Resolves when the task has ended or needs its caller, or when `signal` aborts. */
export async function untilTurnEnds(view: TaskView, signal: AbortSignal): Promise<void> {
  try {
    for await (const _ of watch(view, signal, false));
  } catch (error) {
    if (error !== signal.reason) throw error;
  }
}

/**
 * Yields the task, and then its changes. Applied to that task, they give the status and artifacts that show() returns.
 * Rejects with the reason of `signal`.
 */
export async function* follow(
  view: TaskView,
  options: ShowOptions,
  signal: AbortSignal,
): AsyncGenerator<StreamResponse> {
  const first = await view.show(options);
  yield { payload: { $case: 'task', value: first } };
  let sent = first.status!;
  if (endsTurn(sent)) return;
  let hasChunks = first.artifacts.length > 0;
  const ids = { taskId: first.id, contextId: first.contextId, metadata: undefined };
  const update = (artifact: Artifact, append: boolean, lastChunk: boolean): StreamResponse => ({
    payload: { $case: 'artifactUpdate', value: { ...ids, artifact, append, lastChunk } },
  });
  for await (const status of watch(view, signal, true)) {
    // A2A cannot remove parts, so a reset replaces the artifact with the chunks that remain.
    const { parts, replaces } = await view.newChunks();
    if (parts.length > 0 || (replaces && hasChunks)) {
      yield update(artifactOf(STREAM, parts), hasChunks && !replaces, false);
      hasChunks = parts.length > 0;
    }
    if (status === undefined || (status.state === sent.state && status.message?.messageId === sent.message?.messageId))
      continue;
    for (const artifact of await view.results()) yield update(artifact, false, true);
    yield { payload: { $case: 'statusUpdate', value: { ...ids, status } } };
    sent = status;
  }
}
