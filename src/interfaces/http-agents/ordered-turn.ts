// The turn of one claim in an ordered subscription, among the claims at all API servers and the SDK's subscribers.
//
// Invariant: the turn lasts until the claimed event is settled, so no later event passes one whose agent has died.

import type { Instance } from '../../app/instance.js';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import { reportFailure } from '../../base/async/service.js';
import { Leader } from '../../core/messaging/subscriptions/leader.js';
import type { PollOptions } from './queue-polls.js';

/** Resolves to the function that ends the turn, or to undefined if another has it throughout the wait. */
export async function takeTurn(
  instance: Instance,
  name: string,
  { waitMs, signal }: PollOptions,
): Promise<(() => void) | undefined> {
  const { ports, emitter, ending } = instance;
  const { promise: decided, resolve: decide } = deferred<boolean>();
  const giveUp = (): void => decide(false);
  const leader = new Leader(instance, name, {
    wants: () => true,
    onTurn: async (isLeader) => {
      if (isLeader) decide(true);
    },
  });
  const end = (): void =>
    void leader.stop().catch((error) => {
      if (!instance.closed) reportFailure(emitter, `lease of subscription ${name}`, error);
    });
  leader.start();
  // Even a claim that does not wait needs the time to ask once.
  const cancels = [ports.clock.after(Math.max(waitMs, 500), giveUp), onAbort(signal, giveUp), onAbort(ending, giveUp)];
  const hasTurn = await decided;
  for (const cancel of cancels) cancel();
  if (hasTurn) return end;
  end();
  return undefined;
}
