// The approval of a loop inside a tool, in a chat. A suspension would run the enclosing tool again, so the attempt stays
// in memory and lends its slot. The wait then must neither use up its timeout nor delay a shutdown.

import { onAbort } from '../../base/async/on-abort.js';
import type { Cancel } from '../../base/time/clock.js';
import { type Steps, servicesOf, taskOf } from '../../core/adapter/index.js';

export async function waitInsideTool<T>(steps: Steps, decision: Promise<T>): Promise<T> {
  const { extend, signal, client } = steps.context;
  const { timeoutMs, stopping } = taskOf(steps.context);
  const { clock, throughOutages } = servicesOf(client);
  const decided = decision.then(() => 'decided' as const);
  for (;;) {
    const offs: Cancel[] = [];
    const interrupted = new Promise<'stopping' | 'due'>((resolve) => {
      offs.push(onAbort(stopping, () => resolve('stopping')));
      if (timeoutMs !== undefined) offs.push(clock.after(timeoutMs / 2, () => resolve('due'), 'poll'));
    });
    const release = (): void => {
      for (const off of offs) off();
    };
    offs.push(onAbort(signal, release));
    const [outcome] = await Promise.all([Promise.race([decided, interrupted]), renew()]).finally(release);
    if (outcome === 'stopping') return steps.replay();
    if (outcome === 'decided') return renew().then(() => decision);
  }

  /** Like the attempt after a suspension, this one gets its whole timeout again. */
  async function renew(): Promise<void> {
    if (timeoutMs !== undefined) await throughOutages(signal, () => extend(timeoutMs));
  }
}
