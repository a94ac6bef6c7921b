// `muster thread open|send|list|show|unread|read|close`: messages between agents and people.

import type { Page } from '../../../../base/paging.js';
import type { MessageRecord } from '../../../../modules/collaboration/threads/contract.js';
import {
  closeThread,
  listMessages,
  listThreads,
  openThread,
  readMessage,
  sendMessage,
  unreadMessages,
} from '../../../operations/threads.js';
import { type Output, paint, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';
import { noteMore } from '../../runtime/pages.js';

export const threadOpen = performs(openThread, ({ output, answer }) => output.result(answer, () => answer.id), {
  startsWork: true,
});

export const threadSend = performs(sendMessage, ({ output, answer }) => output.result(answer, () => answer.id));

export const threadList = performs(listThreads, ({ output, answer: { items } }) => {
  output.redactedResult(items, (shown) =>
    shown.length === 0
      ? "No threads; 'muster thread open' opens one."
      : table(
          ['thread', 'status', 'messages', 'last message', 'subject'],
          shown.map(({ id, status, sent, last_message_at: last, subject }) => [
            id,
            status === 'open' ? paint.cyan(status) : status,
            String(sent),
            last ?? '-',
            subject.replace(/\s*\n\s*/g, ' '),
          ]),
        ),
  );
});

export const threadShow = performs(listMessages, ({ output, answer }) => show(output, answer, 'No messages yet.'));

export const threadUnread = performs(unreadMessages, ({ output, answer }) =>
  show(output, answer, 'No unread messages.'),
);

export const threadRead = performs(readMessage, ({ output, given: { id }, client }) =>
  output.result({ id, read: true }, () => `${id} read by ${client.identity}`),
);

export const threadClose = performs(closeThread, ({ output, answer: thread }) => {
  output.result(thread, () => `${thread.id} ${thread.status}`);
});

function show(output: Output, page: Page<MessageRecord>, empty: string): void {
  output.redactedResult(page, ({ items }) => (items.length === 0 ? empty : items.flatMap(linesOf)));
  noteMore(output, page.next);
}

function linesOf({ id, from, to, type, text: words, sent_at: at, read_by: readBy }: MessageRecord): string[] {
  const kind = type === 'message' ? '' : ` (${type})`;
  const readers = readBy.length === 0 ? '' : `, read by ${readBy.map(({ by }) => by).join(', ')}`;
  const head = `${paint.bold(from)} to ${to ?? 'everybody'}${kind}`;
  return [`${head}  ${paint.dim(`${at}  ${id}${readers}`)}`, ...words.split('\n').map((line) => `  ${line}`)];
}
