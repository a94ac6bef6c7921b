// A submitted task is stored with a digest of its submission, by which the store recognizes a repeated call. A task
// that is stored from its message has none: another program has published it, or Redis has lost its record.
//
// The digest field of such a task holds FROM_MESSAGE. The value is stored data, and the scripts have the same constant.

export const FROM_MESSAGE = 'adopted';

/** Whether the task with this digest was stored from its message, possibly long after the message was published. */
export const isFromMessage = (digest: string | undefined): boolean => digest === FROM_MESSAGE;
