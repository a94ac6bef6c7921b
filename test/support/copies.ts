// Duplicates the messages of tasks, as a relay does if their confirms are lost.
import type { Client } from '../../src/app/client/client.js';
import { toClass } from '../../src/base/priority.js';

export async function publishCopies({ instance }: Client, ids: readonly string[]): Promise<void> {
  const { tasks } = instance.ports;
  for (const id of ids) {
    const [{ capability, priority, attempt, traceparent = '' }, body] = [
      (await tasks.find(id))!,
      (await tasks.body(id))!,
    ];
    const copy = {
      id,
      capability,
      priority: toClass(priority),
      attempt: attempt + 1,
      body,
      traceparent,
      root: id,
      hops: 0,
    };
    instance.dispatcher.dispatch([copy], 1);
  }
}
