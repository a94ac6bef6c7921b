// What this module keeps in the note of a release's record.
import type { Release, RollbackRule } from './contract.js';

export interface Note {
  /** When its share of new work was last set, in Unix ms. */
  readonly since?: number | undefined;
  readonly rollbackIf?: RollbackRule | undefined;
  readonly rolledBack?: Release['rolled_back'];
}

export const noteOf = ({ note }: { readonly note?: string | undefined }): Note => JSON.parse(note || '{}');
export const noteText = (note: Note): string => JSON.stringify(note);
