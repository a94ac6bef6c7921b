// The record of what a step changed in the workspace of its task. It is a field of the step's own record, so the two
// are stored and dropped together.
import { z } from 'zod';
import { blobRef } from '../../data/blobs/contract.js';

/** Paths are relative to the workspace. */
export const fileChange = z.object({
  /** Steps that overlap in time record the same change. */
  id: z.string(),
  /** The files and whole directories that were created or modified. '.': the whole workspace. */
  written: z.array(z.string()),
  removed: z.array(z.string()),
  /** A tar archive of `written`. A string is gzipped and in base64, for installations without a blob store. */
  archive: z.union([blobRef, z.string()]).optional(),
  /** Why there is no archive of `written`. */
  unsaved: z.string().optional(),
});
export type FileChange = z.infer<typeof fileChange>;

export interface SavedFiles {
  /** The absolute path of the workspace, which the result of the step may contain. */
  readonly path: string;
  /** In order. A long list is JSON in the blob store. */
  readonly changes: readonly FileChange[] | z.infer<typeof blobRef>;
}
