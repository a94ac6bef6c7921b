// What checks and rehearsals read from the entries of a record.

import type { StepEntry } from '../../core/adapter/history.js';
import type { StepEnd } from '../../core/adapter/trials.js';

/** The answer of a step that does not end. A shared promise would keep its subscribers in memory. */
export const never = (): Promise<never> => new Promise(() => undefined);

/** The outcome of a step, without what ties it to its place in a history. */
export const endOf = ({ output, types, error, thrown, task, decision, state }: StepEntry): StepEnd =>
  JSON.parse(JSON.stringify({ output, types, error, thrown, task, decision, state }));

export const shortened = (text: string, max: number): string =>
  text.length > max ? `${text.slice(0, max).replace(/[\ud800-\udbff]$/, '')}…` : text;
