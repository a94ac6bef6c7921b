// Work that was accepted does not die because a later release rejects its input (docs/internals/adr/0027).

import { withInputLoaded } from '../large-input.js';
import { undoneBy } from '../rules/of-workflow.js';
import type { AttemptStore } from '../store.js';
import type { ClaimedTask } from './claim.js';

export interface InputDeps {
  readonly ports: { readonly tasks: AttemptStore };
  readonly values: Parameters<typeof withInputLoaded>[0];
}

/**
 * Whether an agent with a release must decline a task, because another release may accept its input. Call it before the
 * attempt begins. A workflow that has begun reads its input from its history.
 */
export async function isLeftToOtherRelease(
  { ports, values }: InputDeps,
  { grant, message }: Pick<ClaimedTask, 'grant' | 'message'>,
  offer: { readonly isWorkflow: boolean; accepts(input: unknown): boolean },
): Promise<boolean> {
  if ((offer.isWorkflow && grant.attempt > 1) || undoneBy(message.parameters) !== undefined) return false;
  const { parameters } =
    message.parameters_blob === undefined ? message : await withInputLoaded(values, grant.id, message);
  return !offer.accepts(parameters ?? {}) && ports.tasks.rejectInput(grant.id, grant.token);
}
