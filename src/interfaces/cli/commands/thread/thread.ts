// `muster thread open|send|list|show|unread|read|close`: messages between agents and people.

import type { Page } from '../../../../base/paging.js';
import type { MessageRecord } from '../../../../modules/collaboration/threads/contract.js';
import { checked, perform } from '../../../operations/operation.js';
import {
  closeThread,
  listMessages,
  listThreads,
  openThread,
  readMessage,
  sendMessage,
  unreadMessages,
} from '../../../operations/threads.js';
import { readInput } from '../../input/option-values.js';
import { type Output, paint, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { cliCaller, invoke } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { noteMore } from '../../runtime/pages.js';
import { withStartingClient } from '../../runtime/starting.js';

export async function threadOpen(output: Output, [subject]: Args, options: Options): Promise<void> {
  const about = { task: text(options, 'task'), ticket: text(options, 'ticket') };
  const given = checked(openThread, { subject, with: options.with, ...about }, 'The thread');
  return withStartingClient(options, async (client) => {
    const caller = cliCaller(client, text(options, 'idempotencyKey'));
    const thread = await perform(openThread, caller, given);
    output.result(thread, () => thread.id);
  });
}

export async function threadSend(output: Output, [thread, words]: Args, options: Options): Promise<void> {
  const metadata = optional(options, 'metadata', readInput);
  const typed = { thread, text: words, to: text(options, 'to'), type: text(options, 'type'), metadata };
  const given = checked(sendMessage, typed, 'The message');
  return withClient(async (client) => {
    const caller = cliCaller(client, text(options, 'idempotencyKey'));
    const message = await perform(sendMessage, caller, given);
    output.result(message, () => message.id);
  });
}

export async function threadList(output: Output, _: Args, options: Options): Promise<void> {
  const named = ['agent', 'task', 'ticket', 'status', 'limit'].map((name) => [name, text(options, name)]);
  const given = checked(listThreads, Object.fromEntries(named), 'The query');
  const { items } = await invoke(listThreads, given);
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
}

export async function threadShow(output: Output, [id]: Args, options: Options): Promise<void> {
  const page = { limit: text(options, 'limit'), cursor: text(options, 'cursor') };
  const given = checked(listMessages, { id, ...page }, 'The thread');
  show(output, await invoke(listMessages, given), 'No messages yet.');
}

export async function threadUnread(output: Output, _: Args, options: Options): Promise<void> {
  const page = { limit: text(options, 'limit'), cursor: text(options, 'cursor') };
  const given = checked(unreadMessages, page, 'The query');
  show(output, await invoke(unreadMessages, given), 'No unread messages.');
}

export async function threadRead(output: Output, [id]: Args): Promise<void> {
  const given = checked(readMessage, { id }, 'The message');
  return withClient(async (client) => {
    await perform(readMessage, cliCaller(client), given);
    output.result({ id, read: true }, () => `${id} read by ${client.identity}`);
  });
}

export async function threadClose(output: Output, [id]: Args): Promise<void> {
  const given = checked(closeThread, { id }, 'The thread');
  const thread = await invoke(closeThread, given);
  output.result(thread, () => `${thread.id} ${thread.status}`);
}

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
