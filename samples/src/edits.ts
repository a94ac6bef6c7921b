// The edits of the apply-change capability: their schema, and how they are applied to a file's content.

import { quoted, type ReferenceCode, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';

const file = z.string().min(1).max(1024).describe('Path relative to the repository');

/** Either replaces `find`, which must occur exactly once, or appends to a file, which is created if needed. */
export const editField = z.union([
  z.strictObject({ file, find: z.string().min(1), replace: z.string() }),
  z.strictObject({ file, append: z.string().min(1) }),
]);

export type Edit = z.infer<typeof editField>;

/**
 * Returns a file's content after an edit. `before` is `null` if the file does not exist. Throws `EDIT_NOT_FOUND` or
 * `EDIT_AMBIGUOUS` unless `find` occurs exactly once.
 */
export function applyEdit(edit: Edit, before: string | null): string {
  if ('append' in edit) {
    // If the last line has no newline, add one before the appended text.
    const gap = before === null || before === '' || before.endsWith('\n') ? '' : '\n';
    return (before ?? '') + gap + edit.append;
  }
  const at = before?.indexOf(edit.find) ?? -1;
  const [name, find] = [quoted(edit.file), quoted(edit.find)];
  if (before === null || at === -1)
    throw notCommitted(
      'EDIT_NOT_FOUND',
      before === null ? `There is no file ${name} to edit.` : `${name} does not contain ${find}.`,
      'Check the file at that commit and correct `find`, or use `append`, which creates a new file.',
    );
  if (before.includes(edit.find, at + 1))
    throw notCommitted(
      'EDIT_AMBIGUOUS',
      `${name} contains ${find} more than once.`,
      'Make `find` longer until it occurs once.',
    );
  return before.slice(0, at) + edit.replace + before.slice(at + edit.find.length);
}

export const notCommitted = (code: ReferenceCode, why: string, next: string, cause?: unknown): ReferenceFailure =>
  new ReferenceFailure(code, { why, effect: 'No commit was made.', next }, cause);
