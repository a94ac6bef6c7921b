// Compares the task that the code would submit in a step with the one that the step has submitted. Pure functions.

import { canonical } from '../../base/json/digest.js';
import type { TaskStep } from '../../core/adapter/trials.js';
import { shortened } from './entries.js';

type Submits = NonNullable<TaskStep<unknown>['submits']>;

/** How many characters are shown before the first difference, and in all. */
const CONTEXT = { before: 40, all: 120 };

/** The end of a sentence about the step. undefined: the tasks are equal. */
export function taskDifference(recorded: Submits | undefined, given: Submits): string | undefined {
  if (recorded === undefined) return 'whose input is no longer stored, and was not compared';
  if (recorded.capability !== given.capability)
    return `although its capability was '${recorded.capability}' and is now '${given.capability}'`;
  if (given.isDeferred) return 'whose input is too large to compare';
  const before = textOf(recorded);
  const after = textOf(given);
  if (before === after) return undefined;
  let at = 0;
  while (before[at] === after[at]) at += 1;
  const from = Math.max(0, at - CONTEXT.before);
  const excerpt = (text: string): string => `${from > 0 ? '…' : ''}${shortened(text.slice(from), CONTEXT.all)}`;
  return `although its input was ${excerpt(before)} and is now ${excerpt(after)}`;
}

const textOf = ({ input }: Submits): string => canonical(JSON.parse(JSON.stringify(input ?? {})));
