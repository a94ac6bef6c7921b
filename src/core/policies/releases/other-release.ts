// Work that was accepted does not die because a later release rejects its input (docs/internals/adr/0027).

import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import { withInputLoaded } from '../../queue/task/large-input.js';
import { undoneBy } from '../../queue/task/rules/of-workflow.js';
import type { PinStore } from './pin-store.js';

export interface InputDeps {
  readonly ports: { readonly tasks: PinStore };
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
