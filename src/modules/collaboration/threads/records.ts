// Converts stored threads and messages to their public form.

import { toMessageId } from '../../../base/names.js';
import { isoTime } from '../../../base/time/clock.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import { ownedBy } from '../../../core/queue/submit/tenant-names.js';
import type { MessageRecord, ThreadRecord } from './contract.js';
import type { StoredMessage } from './redis-store.js';
import type { StoredThread } from './store.js';

export function toThread(stored: StoredThread): ThreadRecord {
  const { id, subject, status, participants, task, ticket, messages, openedBy, openedAt } = stored;
  const { type, metadata, lastMessageAt, endedBy, endedAt } = stored;
  return {
    id,
    subject,
    status,
    participants: [...participants],
    ...(task === undefined ? {} : { task }),
    ...(ticket === undefined ? {} : { ticket }),
    ...(type === undefined ? {} : { type }),
    ...(metadata === undefined ? {} : { metadata }),
    sent: messages,
    opened_by: openedBy,
    opened_at: isoTime(openedAt),
    ...(lastMessageAt === undefined ? {} : { last_message_at: isoTime(lastMessageAt) }),
    ...(endedBy === undefined ? {} : { ended_by: endedBy }),
    ...(endedAt === undefined ? {} : { ended_at: isoTime(endedAt) }),
    ...ownedBy(stored.tenant),
    ...marked(stored.untrusted),
  };
}

export function toMessage(stored: StoredMessage): MessageRecord {
  const { thread, number, from, to, type, text, metadata, sentAt, readBy } = stored;
  return {
    id: toMessageId(thread, number),
    thread,
    from,
    ...(to === undefined ? {} : { to }),
    type,
    text,
    ...(metadata === undefined ? {} : { metadata }),
    sent_at: isoTime(sentAt),
    read_by: readBy.map(({ by, at }) => ({ by, at: isoTime(at) })),
    ...ownedBy(stored.tenant),
    ...marked(stored.untrusted),
  };
}
