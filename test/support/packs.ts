// Leaves tasks in their queue as release 0.6.0 did with MUSTER_PACK.
import type { Client } from '../../src/app/client/client.js';
import { STORED_HEADER } from '../../src/base/bus/names.js';
import type { Delivery, OutgoingMessage } from '../../src/base/bus/port.js';
import { eventually } from './eventually.js';

/** Replaces the first `count` messages of a task queue with one pack, which lacks its last `damage` bytes. */
export async function packQueued(client: Client, queue: string, count: number, damage = 0): Promise<void> {
  const { bus } = client.instance.ports;
  const taken: Delivery[] = [];
  while (taken.length < count)
    taken.push(
      (await eventually(
        () => bus.get(queue),
        (delivery) => delivery !== undefined,
      ))!,
    );
  const messages = taken.map(({ message }) => message);
  const line = JSON.stringify(messages.map(({ messageId, headers, body }) => [messageId, headers, body.length]));
  const body = Buffer.concat([Buffer.from(`${line}\n`), ...messages.map((message) => message.body)]);
  const pack: OutgoingMessage = {
    exchange: messages[0]!.exchange,
    routingKey: messages[0]!.routingKey,
    body: body.subarray(0, body.length - damage),
    headers: { [STORED_HEADER]: true },
    type: 'task_pack',
    appId: 'muster',
    contentType: 'application/vnd.muster.pack',
  };
  await bus.publish(pack);
  for (const delivery of taken) delivery.ack();
}
