// Artifacts: named files that a task has produced.
import { z } from 'zod';
import { taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { blobRef } from '../blobs/contract.js';

export const DEFAULT_TYPE = 'application/octet-stream';

/** Usable as a file name and as one segment of a URL. */
export const artifactName = z
  .string()
  .min(1)
  .max(128)
  .refine(
    (name) => !/[/\\\p{Cc}\p{Cs}]|^\.\.?$/u.test(name),
    'must be a file name without slashes or control characters',
  );

export const mediaType = z
  .string()
  .max(200)
  .regex(/^[\w.+-]+\/[\w.+-]+( ?; ?[\w-]+=[\w.-]+)*$/, 'must be a media type, such as application/pdf');

export const artifact = gives(
  'Artifact',
  z.object({
    task: taskId.meta({ description: 'The task that stored it.' }),
    /** Its name within the task. */
    name: artifactName,
    type: mediaType.meta({ description: 'The media type.' }),
    ...blobRef.shape,
  }),
);
export type Artifact = z.infer<typeof artifact>;

export interface ArtifactOptions {
  /** The media type. Default: 'text/plain; charset=utf-8' for a string, otherwise 'application/octet-stream'. */
  readonly type?: string | undefined;
}
