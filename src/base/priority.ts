// The four priority classes, and every accepted spelling of them.
import { z } from 'zod';
import { show } from './names.js';

export const PRIORITIES = ['P0', 'P1', 'P2', 'P3'] as const;
/** A priority class. P0 is the most urgent. */
export type Priority = (typeof PRIORITIES)[number];
/** 0 is P0, the most urgent. Used in queue names (`p0`), Redis keys and arithmetic. */
export type PriorityClass = 0 | 1 | 2 | 3;
export const PRIORITY_CLASSES: readonly PriorityClass[] = [0, 1, 2, 3];

const WORDS: Readonly<Record<string, Priority>> = { critical: 'P0', high: 'P1', medium: 'P2', low: 'P3' };

/** P0-P3, a word (critical, high, medium, low) or 1-10 with 10 most urgent (9-10 P0, 7-8 P1, 4-6 P2, 1-3 P3). */
const spellings = z
  .union([z.enum(PRIORITIES), z.enum(['critical', 'high', 'medium', 'low']), z.int().min(1).max(10)], {
    error: ({ input }) =>
      `${show(input)} is not a valid priority; use P0 to P3, critical, high, medium or low, or 1 to 10, where 10 is the most urgent`,
  })
  .meta({
    description:
      'P0 to P3, critical, high, medium, low, or 1-10 (10 is most urgent). Default: that of the parent, or P2.',
  });
export type PriorityInput = z.infer<typeof spellings>;
/** Accepts 'p1', 'High' and '7' too. */
export const priorityInput = z.preprocess(normalized, spellings) as unknown as z.ZodType<PriorityInput, PriorityInput>;

function normalized(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  const word = value.trim().toLowerCase();
  if (/^\d+$/.test(word)) return Number(word);
  return /^p\d$/.test(word) ? word.toUpperCase() : word;
}

export function toPriority(input: PriorityInput | undefined): Priority {
  if (input === undefined) return 'P2';
  if (typeof input === 'number') return input >= 9 ? 'P0' : input >= 7 ? 'P1' : input >= 4 ? 'P2' : 'P3';
  return WORDS[input] ?? (input as Priority);
}

export function toClass(input: PriorityInput | undefined): PriorityClass {
  return PRIORITIES.indexOf(toPriority(input)) as PriorityClass;
}

/** The word for the `priority` field of a message. */
export function toWord(priority: Priority): 'critical' | 'high' | 'medium' | 'low' {
  return (['critical', 'high', 'medium', 'low'] as const)[PRIORITIES.indexOf(priority)]!;
}
