// A pack is one message that holds several task messages for the same queue. Its first line is JSON with the id,
// headers and length of each task; the bodies follow.
import { z } from 'zod';
import { STORED_HEADER } from '../../../../../base/bus/names.js';
import type { PackFormat } from '../../../../../base/bus/packer.js';
import type { IncomingMessage, OutgoingMessage } from '../../../../../base/bus/port.js';
import { readJson } from '../../../../../base/json/parse.js';
import { splitTaskId, TASK_ID_PATTERN } from '../../../../../base/names.js';

/** The maximum number of tasks in a pack. */
export const PACK_TASKS = 32;
/** The type of the AMQP message. */
const PACK = 'task_pack';

const contents = z
  .array(
    z.tuple([
      z.string().regex(TASK_ID_PATTERN),
      z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
      z.int().min(0),
    ]),
  )
  .min(1)
  .max(PACK_TASKS);

/** `messages` must be task messages with the same exchange and routing key. */
export function pack(messages: readonly OutgoingMessage[]): OutgoingMessage {
  const { exchange, routingKey } = messages[0]!;
  const line = JSON.stringify(messages.map(({ messageId, headers = {}, body }) => [messageId, headers, body.length]));
  const body = Buffer.concat([Buffer.from(`${line}\n`), ...messages.map((message) => message.body)]);
  const headers = { [STORED_HEADER]: true };
  return {
    exchange,
    routingKey,
    body,
    headers,
    type: PACK,
    appId: 'muster',
    contentType: 'application/vnd.muster.pack',
  };
}

export const TASK_PACKS: PackFormat = { maxMessages: PACK_TASKS, pack };

/**
 * The messages in a pack. Returns undefined for other messages and for a corrupt pack, which is then dead-lettered as
 * malformed.
 */
export function unpack({
  type,
  body,
  exchange,
  routingKey,
  queue,
  redelivered,
}: IncomingMessage): IncomingMessage[] | undefined {
  if (type !== PACK) return undefined;
  let end = body.indexOf('\n') + 1;
  const line = readJson(body.subarray(0, end));
  const entries = 'value' in line ? contents.safeParse(line.value).data : undefined;
  const messages = entries?.map(([messageId, headers, length]): IncomingMessage => {
    end += length;
    return {
      exchange,
      routingKey,
      queue,
      redelivered,
      body: body.subarray(end - length, end),
      messageId,
      correlationId: splitTaskId(messageId).run,
      type: 'task',
      appId: 'muster',
      contentType: 'application/json',
      headers,
    };
  });
  return end === body.length ? messages : undefined;
}
