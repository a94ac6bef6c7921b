// Stops a graph whose latest checkpoint or write PostgreSQL has lost, since its nodes would run again. The thread of a
// task continues with a later attempt, and any other thread with the next call.

import { overlay } from '../../../base/overlay.js';
import type { CommitMarks, Marked } from '../../../core/ports/recovery/store.js';
import type { PostgresGraphStore } from './postgres-store.js';
import type { CheckpointName, GraphStore, Token } from './store.js';

export function withCommitMarks(store: PostgresGraphStore, marks: CommitMarks): GraphStore {
  const subjectOf = (thread: string): string => `the graph thread '${thread}'`;
  const marked = (thread: string): Marked => ({
    subject: subjectOf(thread),
    has(mark) {
      const { task, ...name } = JSON.parse(mark);
      return store.has({ thread, ...name }, task);
    },
  });
  /** `record`: undefined if the write adds none that can be found again. */
  const add = async (
    { thread, namespace, id }: CheckpointName,
    token: Token,
    record: { readonly task?: string } | undefined,
    write: () => Promise<boolean>,
  ): Promise<boolean> => {
    await marks.verify(marked(thread), token === undefined);
    const isWritten = await write();
    if (isWritten && record !== undefined)
      await marks.set(subjectOf(thread), JSON.stringify({ namespace, id, ...record }), store.retentionMs);
    return isWritten;
  };
  return overlay<GraphStore>(store, {
    async open(thread, ...args) {
      await marks.verify(marked(thread), true);
      return store.open(thread, ...args);
    },
    put: (name, checkpoint, token) =>
      add(name, token, name.id === '' ? undefined : {}, () => store.put(name, checkpoint, token)),
    write: (name, writes, token) =>
      add(name, token, writes[0] && { task: writes[0].task }, () => store.write(name, writes, token)),
    async delete(thread) {
      await marks.forget(subjectOf(thread));
      await store.delete(thread);
    },
  });
}
