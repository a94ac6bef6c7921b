// Readable names of tasks, such as 'research / summarize 3'. Pure functions.
import { splitTaskId } from '../../../base/names.js';
import type { Task } from '../../../core/tasks/contract.js';

/** Stands for ancestors that are omitted or no longer stored. */
export const OMITTED = '…';
const MAX_PARTS = 4;
const MAX_NAME = 60;

/** The name of a task among its siblings, on one line. */
export function ownName({ id, step, capability }: Pick<Task, 'id' | 'capability' | 'step'>): string {
  const name = step?.replace(/\s+/g, ' ').trim() || splitTaskId(id).key || capability;
  if (name.length <= MAX_NAME) return name;
  const characters = [...name];
  // Generated names differ at their end, so shorten the middle.
  return characters.length <= MAX_NAME
    ? name
    : `${characters.slice(0, MAX_NAME - 21).join('')}${OMITTED}${characters.slice(-20).join('')}`;
}

/** Joins names, from the top of the tree down. A long path keeps its first name and its last two. */
export function joinPath(names: readonly string[]): string {
  const [first, ...rest] = names;
  if (names.length <= MAX_PARTS) return names.join(' / ');
  return [...(first === OMITTED ? [] : [first]), OMITTED, ...rest.slice(-2)].join(' / ');
}
