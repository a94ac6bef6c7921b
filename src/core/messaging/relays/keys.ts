// Redis keys of the relays of outboxes. They are named like `once`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const relayKeys = {
  relays: key(
    'once:#relays',
    "hash; digest that identifies an application's database -> ms when a relay last read it; TTL 1 day",
  ),
  relayQuestions: key(
    (database: string) => `once:#relay-questions:${database}`,
    'list per such database; JSON with the unknown task ids that a process is looking for; TTL 10 s',
  ),
  relayAnswer: key(
    (question: string) => `once:#relay-answer:${question}`,
    'string per question; JSON with those of its tasks that wait in the outbox; TTL 10 s',
  ),
};
