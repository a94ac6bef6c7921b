// The capabilities whose tasks managers run, so that no agent offers them.
import { DELIVERY_CAPABILITY, NOTIFY_CAPABILITY, UNREAD_CAPABILITY } from '../../../ports/reserved-names.js';

export const isRunByManagers = (capability: string | undefined): boolean =>
  capability === NOTIFY_CAPABILITY || capability === DELIVERY_CAPABILITY || capability === UNREAD_CAPABILITY;
