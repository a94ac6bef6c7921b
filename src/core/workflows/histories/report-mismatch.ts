// Tells operators that deployed code does not fit a history: with an event, and in the overview.
import { untilStored } from '../../../base/async/retry-call.js';
import { inBackground } from '../../../base/async/service.js';
import { Cache } from '../../../base/cache.js';
import { clip } from '../../../base/clip.js';
import type { CoreInstance } from '../../instance.js';
import type { OfWorkflow } from './events.js';
import type { Mismatch } from './mismatch.js';

const LOOP = 'record a mismatch';
const MAX_STEP_CHARS = 200;
/** A step that was added to a loop is reported once per past round, but the overview needs only one of them. */
const RECORDED = { maxBytes: 1024 * 1024, maxAgeMs: 60_000 };
const recorded = new WeakMap<CoreInstance, Cache<string>>();

/**
 * `held`: the workflow is strict, and waits instead. It is then reported again in every attempt, and the overview finds
 * it by its deferred task. Never throws, and does not wait for a store.
 */
export function reportMismatches(
  instance: CoreInstance,
  of: OfWorkflow,
  found: readonly Mismatch[],
  held: boolean,
): void {
  for (const mismatch of found) instance.emitter.emit('workflow.mismatch', { ...of, ...mismatch, held });
  if (!held) inBackground(instance.emitter, LOOP, record(instance, of, found));
}

async function record(instance: CoreInstance, of: OfWorkflow, found: readonly Mismatch[]): Promise<void> {
  const { tasks, mismatches, clock } = instance.ports;
  const known = recorded.getOrInsertComputed(instance, () => new Cache<string>(clock, RECORDED));
  const steps: Partial<Record<Mismatch['kind'], string>> = {};
  for (const { kind, step } of found) {
    if (known.get(`${kind} ${of.workflow}`) !== undefined) continue;
    known.set(`${kind} ${of.workflow}`, kind, 0);
    steps[kind] = clip(step, MAX_STEP_CHARS);
  }
  if (Object.keys(steps).length === 0) return;
  const until = clock.monotonic() + RECORDED.maxAgeMs;
  const isOver = (): boolean => instance.closed || clock.monotonic() > until;
  await untilStored({ what: LOOP, clock, emitter: instance.emitter, isOver }, async () => {
    // The record may outlast the task, so it names the tenant. Without a task, the tenant may have been erased.
    const [task] = await tasks.findTreeTasks([of.workflow]);
    if (task !== undefined) await mismatches.add({ id: task.id, type: of.workflow_type, tenant: task.tenant, steps });
  });
}
