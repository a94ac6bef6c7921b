// What `muster status` and `muster task why` say about a dead task that a plain replay may not complete.

/** `selection`: the arguments of `muster dlq replay` that select the task. */
export const forcingCommand = (selection: string): string =>
  `muster dlq replay ${selection} --with-superseded --force WHY`;

export const supersededAdvice = (selection: string): string =>
  `A replay skips the superseded tasks that were awaited. If their work was not done in another way, run '${forcingCommand(selection)}'`;

/** Undefined unless the error says that a replay fails in the same way. */
export const restoreCommand = (task: string, code: string | undefined): string | undefined =>
  code === 'FAILURE_IS_FINAL' ? `muster workflow restore ${task} STEP` : undefined;
