// Reads the events in the queue of a topic trigger. They are handled one at a time, in order.

import { hash } from 'node:crypto';
import { isGarbled } from '../../../base/bus/codec.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { isRanked, rankProblem } from '../../../base/bus/rank.js';
import { compressionOf, decompress, exceedsMemory } from '../../../base/json/body.js';
import { digestOf } from '../../../base/json/digest.js';
import { quoteLongNumbers, readJson } from '../../../base/json/parse.js';
import { readStoredText } from '../../../base/json/release-0.6/stored-text.js';
import { limitKey, taskId } from '../../../base/names.js';
import { EVENT_NUMBER } from '../../../core/messaging/events/publish.js';
import { rootOfTask } from '../../../core/queue/task/lineage.js';
import { passedOn, untrusted, untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import type { Received, Source } from './consumer.js';
import { type Incoming, traceOf } from './deliver.js';
import type { TriggerHost } from './ports.js';
import { isOrdered } from './queue-source.js';
import { causesOf, maxBodyBytes, OF_DELIVERIES, receiptsWithoutId } from './rules.js';
import type { Receipts } from './store.js';

const RECEIPT_MS = 86_400_000;

export const topicSource = (instance: TriggerHost, queue: string): Source => ({
  queue,
  isForeign: false,
  orderOf: () => '',
  async read(trigger, message, token) {
    const received = await readEvent(instance, message, token);
    if (received === undefined || !isRanked(message) || !isOrdered(trigger)) return received;
    return { problem: rankProblem('this trigger'), ...received };
  },
});

async function readEvent(
  instance: TriggerHost,
  message: IncomingMessage,
  token: string,
): Promise<Received | undefined> {
  // A replayed dead letter has its original key in a header.
  const key = message.exchange === '' ? message.headers['x-muster-key'] : message.routingKey;
  const type = String(key).replace(/^event\./, '');
  if (OF_DELIVERIES.includes(type)) return undefined;
  const maxBytes = maxBodyBytes(instance.config);
  const plain = decompress(message.body, { contentEncoding: compressionOf(message), maxBytes });
  const decoded = 'problem' in plain ? plain : readStoredText(plain.bytes);
  const read =
    'problem' in decoded ? decoded : (exceedsMemory(decoded.text) ?? readJson(quoteLongNumbers(decoded.text)));
  const receipts = receiptsOfEvent(message, type, 'value' in read ? read.value : undefined) ?? receiptsWithoutId(token);
  const about = { id: receipts.keys[0], type, receipts, ...traceOf(message) };
  if ('value' in read) return { ...about, event: read.value, ...(await originOf(instance, type, read.value)) };
  return {
    ...about,
    event: undefined,
    text: ('bytes' in plain ? plain.bytes : message.body).toString(),
    // The mark of its publisher cannot be read either.
    untrusted: untrustedFrom(`topic:${type}`),
    problem: `its body cannot be read as JSON: ${read.problem}`,
  };
}

/** undefined: it has no id. */
function receiptsOfEvent(message: IncomingMessage, type: string, event: unknown): Receipts | undefined {
  const { messageId, headers, appId, body } = message;
  const { id, data } = Object(event);
  // Each publication of a row of the outbox has its own time and number, but the id in its body stays the same.
  if (appId === 'muster' && id !== undefined && id === messageId)
    return { keys: [digestOf([type, messageId])], keepMs: RECEIPT_MS, content: digestOf(data) };
  if ((!messageId || isGarbled(messageId)) && headers[EVENT_NUMBER] === undefined) return undefined;
  return { keys: [digestOf([type, messageId, headers[EVENT_NUMBER], hash('sha256', body)])], keepMs: RECEIPT_MS };
}

/** A published event names the root of its publisher, and carries its mark. Muster's own events name their task. */
async function originOf(
  { ports, modules }: TriggerHost,
  type: string,
  event: unknown,
): Promise<Pick<Incoming, 'untrusted' | 'cause' | 'tenant'>> {
  const fields = (event ?? {}) as Readonly<Record<string, unknown>>;
  const isOwn = modules.eventNames.includes(type);
  const id = taskId.safeParse(isOwn ? (fields.task ?? fields.workflow ?? fields.root ?? fields.run) : fields.root).data;
  const task =
    id === undefined
      ? undefined
      : ((await ports.tasks.find(id)) ?? (await ports.tasks.page({ run: id, limit: 1 })).tasks[0]);
  const cause = task && { root: rootOfTask(task), triggers: causesOf(task.labels) };
  const tenant = limitKey.safeParse(fields.tenant).data ?? (isOwn ? task?.tenant : undefined);
  if (fields.untrusted !== undefined)
    return { cause, tenant, untrusted: untrusted.safeParse(fields.untrusted).data ?? untrustedFrom(`topic:${type}`) };
  return { cause, tenant, untrusted: isOwn && task?.untrusted ? passedOn(task.id, task.untrusted) : undefined };
}
