// An agent may hold a grant for a task that it will not start, for example because it is stopping. It declines the
// task, which becomes ready again. A declined claim does not count as an attempt.

import type { Delivery } from '../../../base/bus/port.js';
import type { CoreInstance } from '../../instance.js';
import type { Grant } from '../../queue/task/store-types.js';

/** `delivery`: the message by which the task was claimed, if any. */
export async function decline(
  instance: CoreInstance,
  { id, token }: Pick<Grant, 'id' | 'token'>,
  delivery?: Delivery,
  holder = instance.id,
): Promise<void> {
  let isDispatched = false;
  try {
    const settlement = { id, token, holder, verdict: { do: 'decline' } } as const;
    const { outcome, ready } = await instance.ports.tasks.settle(settlement);
    instance.dispatcher.dispatch(ready);
    isDispatched = outcome === 'settled';
  } finally {
    // Without a new message, the next receiver of the old one asks the store what to do with it.
    if (isDispatched) delivery?.ack();
    else delivery?.requeue();
  }
}

/** Declines whatever the store still lists for this agent: assigned tasks whose message is late or lost. */
export async function declineAll(instance: CoreInstance): Promise<void> {
  const { ports, id: holder } = instance;
  for (const id of await ports.tasks.held(holder)) {
    const token = await ports.tasks.token(id, holder);
    if (token !== undefined) await decline(instance, { id, token });
  }
}
