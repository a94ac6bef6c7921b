// How the SDK records the changes that a program makes to schedules and tenants: as the operation of the same action does.
import type { SCHEDULE_ACTIONS } from './decisions.js';

export type ChangeAction = (typeof SCHEDULE_ACTIONS)[number] | 'tenant.create' | 'tenant.set';

/**
 * A change without an effect is not recorded, since a program repeats its setup at every start. By default, that is one
 * which resolves to false.
 */
export type PerformChange = <T>(
  action: ChangeAction,
  object: string,
  change: () => Promise<T>,
  hadEffect?: (done: T) => boolean,
) => Promise<T>;

/** For the code of an operation, which is being performed already. */
export const applyChange: PerformChange = (_action, _object, change) => change();
