// The capabilities whose tasks managers run, so that no agent offers them.
import { NOTIFY_CAPABILITY } from '../../notifications/contract.js';
import { DELIVERY_CAPABILITY } from '../../triggers/contract.js';

export const isRunByManagers = (capability: string | undefined): boolean =>
  capability === NOTIFY_CAPABILITY || capability === DELIVERY_CAPABILITY;
