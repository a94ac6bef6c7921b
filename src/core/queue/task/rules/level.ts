// Marks the work that began at level 0.2, whose records the safe rules would not have written. Releases up to 0.6.0 had
// that level.
//
// Invariant: all other work has `defaults: '0.3'` from its first attempt on (attempt/start.lua). A history and a dead
// letter have a copy, and code that stores begun work again passes that copy as `NewTask.defaults`.
import type { StoredLevel } from '../../../../base/defaults.js';
import type { TaskMessage } from '../../../tasks/contract.js';
import { undoneBy } from './of-workflow.js';

export interface Leveled {
  readonly defaults?: StoredLevel | undefined;
}

/** For work that has begun. It decides how records are read, and that a refusal holds the task instead of failing it. */
export const beganAtLevel02 = ({ defaults }: Leveled): boolean => defaults !== '0.3';

/** The field to spread into a record. Work of level 0.2 has none. */
export const levelField = (work: Leveled): { defaults?: '0.3' } => (beganAtLevel02(work) ? {} : { defaults: '0.3' });

/** Forks and compensation continue the history of another task, whose level is in their message. */
export function levelOfTask(
  stored: Leveled,
  message: Pick<TaskMessage, 'defaults' | 'fork_of' | 'parameters' | 'parent'>,
): { defaults?: '0.3' } {
  const { fork_of, parameters, parent } = message;
  const continuesAnother = fork_of !== undefined || (parent !== undefined && undoneBy(parameters) === parent);
  return levelField(continuesAnother ? message : stored);
}
