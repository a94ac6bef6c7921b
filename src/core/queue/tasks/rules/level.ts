// A task's level of defaults.
//
// Invariant: the store fixes the level in the write that grants the first attempt (admission/start.lua). A history and
// a dead letter have a copy, and code that stores begun work again passes that copy as `NewTask.defaults`.
import { BASE_LEVEL, type DefaultsLevel } from '../../../../base/defaults.js';
import type { TaskMessage } from '../contract.js';
import { undoneBy } from './of-workflow.js';

/** Forks and compensation continue the history of another task, whose level is in their message. */
export function levelOfTask(
  stored: DefaultsLevel | undefined,
  { defaults, fork_of, parameters, parent }: Pick<TaskMessage, 'defaults' | 'fork_of' | 'parameters' | 'parent'>,
): DefaultsLevel {
  const continuesAnother = fork_of !== undefined || (parent !== undefined && undoneBy(parameters) === parent);
  return (continuesAnother ? defaults : stored) ?? BASE_LEVEL;
}
