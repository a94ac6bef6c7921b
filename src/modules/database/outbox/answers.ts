// Answers the processes that look for a task in the outbox (core/messaging/relays/). It runs beside the relay, so that a
// backlog or an outage of RabbitMQ does not delay an answer.

import { type FailureEmitter, repeat, reportFailure, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../../core/instance.js';
import type { OutboxStore } from './store.js';

const LOOP = 'outbox lookups';
const POLL_MS = 25;
const ANNOUNCE_MS = 1000;
const MAX_QUESTIONS = 200;

export function outboxAnswers({ ports }: CoreInstance, store: OutboxStore, emitter: FailureEmitter): Service {
  const { clock, relays } = ports;
  let database: string | undefined;
  let announcedAt = Number.NEGATIVE_INFINITY;

  const turn = async (): Promise<number> => {
    database ??= await store.databaseName();
    const questions = await relays.takeQuestions(database, MAX_QUESTIONS);
    const isDue = clock.monotonic() - announcedAt >= ANNOUNCE_MS;
    if (questions.length === 0 && !isDue) return POLL_MS;
    // Also without questions: a relay that cannot read its database must fall silent.
    const waiting = await store.waiting(questions.flatMap(({ ids }) => ids));
    await Promise.all(
      questions.map(({ name, ids }) =>
        relays.answer(
          name,
          waiting.filter(({ id }) => ids.includes(id)),
        ),
      ),
    );
    if (isDue) {
      await relays.announce(database);
      announcedAt = clock.monotonic();
    }
    return POLL_MS;
  };

  const loop = repeat(LOOP, turn, { clock, emitter, everyMs: ANNOUNCE_MS, reportsOnce: true });
  return {
    async start() {
      // Creates the tables. While the database is unavailable, the manager does its other work.
      await turn().catch((error) => reportFailure(emitter, 'outbox', error));
      await loop.start();
    },
    stop: () => loop.stop(),
  };
}
