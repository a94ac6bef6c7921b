// Refuses the next message after PostgreSQL has lost a turn. The model would answer without that turn, although the user
// still sees it.
import type { CommitMarks } from '../../../core/ports/recovery/store.js';
import type { ConversationStore } from './store.js';

const subjectOf = (id: string): string => `the conversation '${id}'`;

export function withTurnMarks(store: ConversationStore, marks: CommitMarks): ConversationStore {
  return {
    ...store,
    async append(name, turn, options) {
      const subject = subjectOf(name.id);
      await marks.verify({ subject, has: async (task) => (await store.turnOf(name.id, task)) !== undefined }, true);
      const added = await store.append(name, turn, options);
      await marks.set(subject, turn.task, options.retentionMs);
      return added;
    },
    async delete(id) {
      await marks.forget(subjectOf(id));
      return store.delete(id);
    },
  };
}
