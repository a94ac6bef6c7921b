// Tells operators that deployed code does not fit a history.
import type { Instance } from '../instance.js';
import type { OfWorkflow } from './events.js';
import type { Mismatch } from './mismatch.js';

/** `held`: the workflow is strict, and waits instead. It is then reported again in every attempt. */
export function reportMismatches(instance: Instance, of: OfWorkflow, found: readonly Mismatch[], held: boolean): void {
  for (const mismatch of found) instance.emitter.emit('workflow.mismatch', { ...of, ...mismatch, held });
}
