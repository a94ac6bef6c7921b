// Prepares error messages for lists, which show only their start. Pure functions.

/** Removes the generated ids of failed steps, which would push the cause out of view. The step names remain. */
export const withoutStepIds = (message: string): string =>
  message.replace(/(?<=' failed: )task 'key-[0-9a-f]{40}' is dead \(\w+\): /g, '');
