// The RelayStore in memory.
import { MemoryExpiringStore } from '../../../base/expiring.js';
import type { Clock } from '../../../base/time/clock.js';
import type { WaitingTask } from '../../ports/outbox.js';
import { EXCHANGE_MS, type Question, type RelayStore, relaysAt } from './store.js';

export function memoryRelayStore(clock: Clock): RelayStore {
  const announced = new Map<string, number>();
  const questions = new Map<string, Question[]>();
  const answers = new MemoryExpiringStore<readonly WaitingTask[]>(clock);
  return {
    async announce(database) {
      announced.set(database, clock.now());
    },
    list: async () => relaysAt(clock.now(), announced),
    async ask(database, question) {
      questions.set(database, [...(questions.get(database) ?? []), question]);
    },
    takeQuestions: async (database, limit) => questions.get(database)?.splice(0, limit) ?? [],
    answer: (question, waiting) => answers.put(question, waiting, EXCHANGE_MS),
    findAnswer: (question) => answers.find(question),
  };
}
