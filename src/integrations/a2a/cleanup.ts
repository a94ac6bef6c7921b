// Cancels a remote task whose Muster task has ended without it. A suspended task has no handler that could notice its
// cancellation or deadline, so a second task waits for that end.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { type Context, capability, type Offer, servicesOf, taskOf } from '../../core/adapter/index.js';
import { CLEANUP_STEP, CLEANUP_SUFFIX, originBelow } from '../../core/queue/task/lineage.js';
import { codeOf } from './errors.js';
import type { Peer } from './peer.js';

/** Only waits with a timeout are separate steps, which is needed to wait again after a replay. */
const WAIT_MS = 365 * 86_400_000;
const WAIT_ENDS: readonly unknown[] = ['TASK_DEAD', 'TASK_CANCELLED', 'TASK_NOT_FOUND', 'WAIT_TIMEOUT'];

export const cleanupOffer = (name: string, peer: Peer): Offer =>
  capability(name + CLEANUP_SUFFIX, {
    description: `Internal: cancels the remote task of a '${name}' task that is cancelled or dead.`,
    input: z.object({ task: taskId, remote_task: z.string() }),
    // About a day, since the remote agent's outage may be the reason why the task died.
    retry: { max_attempts: 100, cap_ms: 1_800_000 },
    breaker: false,
    untrusted: 'allow',
  }).handle(async ({ task, remote_task: remoteTask }, context) => {
    let state: string | undefined;
    do {
      await context.result(task, { timeoutMs: WAIT_MS }).catch((error) => {
        if (!WAIT_ENDS.includes(codeOf(error))) throw error;
      });
      state = await stateOf(context, task);
      if (state === 'completed') return { cancelled: false };
    } while (!isGivenUp(state));
    const { client, traceparent, signal } = context;
    return { cancelled: await peer.cancel({ config: servicesOf(client).config, traceparent, signal }, remoteTask) };
  });

/** Resolves to the id of the cleanup task. Safe to repeat with the same key. */
export async function submitCleanup(context: Context, key: string, remoteTask: string): Promise<string> {
  const { id, traceparent, client } = context;
  const { message, root } = taskOf(context);
  // It costs nothing and submits nothing, so neither a spent budget nor the limit on depth may stop it.
  const hops = Math.min(message.hops ?? 0, servicesOf(client).config.MUSTER_MAX_HOPS - 1);
  const origin = { ...originBelow(id, { message, traceparent, root, hops }), budgeted: undefined };
  const options = { idempotencyKey: `${id}/${key}`, detached: true, step: CLEANUP_STEP };
  const input = { task: id, remote_task: remoteTask };
  return (await client.onBehalfOf(origin).submit(message.capability + CLEANUP_SUFFIX, input, options)).id;
}

export const stateOf = async ({ client }: Context, task: string): Promise<string | undefined> =>
  (await servicesOf(client).tasks.find(task))?.status;

export const isGivenUp = (state: string | undefined): boolean =>
  state === undefined || state === 'dead' || state === 'cancelled';
