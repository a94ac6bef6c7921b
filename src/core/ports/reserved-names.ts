// Names that modules put into stored tasks, and by which the core recognizes those tasks. They are part of the stored
// format.

/** The capability of the tasks that deliver notifications. Managers run them. */
export const NOTIFY_CAPABILITY = 'muster-notify';

/** The capability of stored deliveries, which managers run. */
export const DELIVERY_CAPABILITY = 'muster-trigger';

/** The capability of the events and inbox messages that a workflow has left unread. Managers run them. */
export const UNREAD_CAPABILITY = 'muster-inbox';

/** The capability of the records of pending callbacks. Managers run them. */
export const CALLBACK_CAPABILITY = 'muster-callback';

/** The capability of the approvals that an event has asked for. Managers run them. */
export const APPROVAL_CAPABILITY = 'muster-approval';

/** The label of a turn's tasks that holds the id of its conversation. */
export const CONVERSATION_LABEL = 'conversation';

/** The prefix of the identity under which a rule approves. */
export const RULE = 'rule:';
