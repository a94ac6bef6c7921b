// Errors of artifacts.
import { defineError } from '../../../base/errors/muster-error.js';

export const ArtifactNotFound = defineError(
  'ARTIFACT_NOT_FOUND',
  { status: 404, retryable: false },
  (task: string, name: string) =>
    `Task '${task}' has no artifact '${name}'. 'muster task artifacts ${task}' lists its artifacts.`,
);
export const ArtifactTooLarge = defineError(
  'ARTIFACT_TOO_LARGE',
  { status: 413, retryable: false },
  (name: string, limit: number) =>
    `Artifact '${name}' exceeds the limit of ${limit} bytes. It was not stored; split it, or raise MUSTER_MAX_ARTIFACT.`,
);
