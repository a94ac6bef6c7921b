// Errors of large values.
import { defineError } from '../../../base/errors/muster-error.js';

export const InputUnavailable = defineError(
  'INPUT_UNAVAILABLE',
  { status: 503, retryable: true },
  (task: string, why: string) =>
    `The input of task '${task}' could not be loaded, so the task is deferred without using an attempt. ${why}`,
);

export const ValueTooLarge = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (what: string, bytes: number, limit: number) =>
    `${what} is ${bytes} bytes, above the limit of ${limit}. It was not stored; use an artifact, or raise MUSTER_MAX_VALUE.`,
);

export const BodyExceedsMemory = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (needed: number, limit: number) =>
    `Processing the body needs at least ${Math.ceil(needed / 1e6)} MB of memory, and this server allows a request ${Math.floor(limit / 1e6)} MB. Nothing was done; send an artifact or a URL instead, or give the API more memory (see MUSTER_API_BODY_MEMORY).`,
);

export const InputNotMovable = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (what: string, bytes: number, limit: number) =>
    `${what} is ${bytes} bytes, above the limit of ${limit}. The input of a schedule, trigger or debounced task cannot use the blob store; pass a URL or path, or raise MUSTER_MAX_PAYLOAD.`,
);

export const NotAValue = defineError(
  'BLOB_CORRUPT',
  { status: 500, retryable: false },
  () =>
    "A reference to a large value is invalid, or names a blob that is not a value, such as an artifact. Next: submit the value itself, or give the task a new input with 'muster dlq edit --input'.",
);

/** The codes with which loading a value may fail, besides STORE_UNAVAILABLE. */
export const VALUE_ERRORS = ['BLOB_MISSING', 'BLOB_CORRUPT', 'BLOB_STORE_MISMATCH'] as const;
