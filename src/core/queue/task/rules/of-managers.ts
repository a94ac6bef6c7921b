// The capabilities whose tasks managers run, so that no agent offers them.
import {
  APPROVAL_CAPABILITY,
  CALLBACK_CAPABILITY,
  DELIVERY_CAPABILITY,
  NOTIFY_CAPABILITY,
  UNREAD_CAPABILITY,
} from '../../../ports/reserved-names.js';

const OF_MANAGERS: readonly (string | undefined)[] = [
  APPROVAL_CAPABILITY,
  CALLBACK_CAPABILITY,
  DELIVERY_CAPABILITY,
  NOTIFY_CAPABILITY,
  UNREAD_CAPABILITY,
];

export const isRunByManagers = (capability: string | undefined): boolean => OF_MANAGERS.includes(capability);
