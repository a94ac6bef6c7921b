// Reads the packs that releases up to 0.6 published with MUSTER_PACK. A pack is one message that holds several task
// messages for the same queue. Its first line is JSON with the id, headers and length of each task; the bodies follow.
import { z } from 'zod';
import type { IncomingMessage } from '../../../../base/bus/port.js';
import { readJson } from '../../../../base/json/parse.js';
import { splitTaskId, TASK_ID_PATTERN } from '../../../../base/names.js';

const MAX_TASKS = 32;
const PACK = 'application/vnd.muster.pack';

const contents = z
  .array(
    z.tuple([
      z.string().regex(TASK_ID_PATTERN),
      z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
      z.int().min(0),
    ]),
  )
  .min(1)
  .max(MAX_TASKS);

/**
 * The messages in a pack. Returns undefined for other messages and for a corrupt pack, which is then dead-lettered as
 * malformed.
 */
export function unpack({
  contentType,
  body,
  exchange,
  routingKey,
  queue,
  redelivered,
}: IncomingMessage): IncomingMessage[] | undefined {
  if (contentType !== PACK) return undefined;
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
