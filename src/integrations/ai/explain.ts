// Amends the errors of the AI SDK with which a task fails.
import { propertyOf } from '../../base/errors/record.js';

/** The SDK rejects the arguments of a call before it asks the model, and would reject them in every attempt. */
const INVALID_CALLS: readonly unknown[] = [
  'AI_InvalidArgumentError',
  'AI_InvalidDataContentError',
  'AI_InvalidMessageRoleError',
  'AI_InvalidPromptError',
  'AI_MessageConversionError',
  'AI_MissingToolResultsError',
  'AI_UnsupportedModelVersionError',
];

const WHERE =
  ' streamText() reports the cause only to its onError callback, or else to the console. Pass the call to ai.stream(), which fails with the cause.';

/** A project without a provider package of its own finds Muster's, and the SDK's message names the wrong versions. */
const PROVIDER_TOO_NEW =
  "The model's provider package needs version 7 of the package ai. Next: run 'npm install ai@7', or install the provider for ai 6, " +
  "such as 'npm install @ai-sdk/openai-compatible@2' or 'npm install @ai-sdk/anthropic@3'";

export function explain(error: unknown): void {
  const [name, message, cause] = ['name', 'message', 'cause'].map((field) => propertyOf(error, field));
  if (INVALID_CALLS.includes(name) && propertyOf(error, 'retryable') === undefined)
    Reflect.defineProperty(error as object, 'retryable', { value: false });
  if (name === 'AI_UnsupportedModelVersionError' && propertyOf(error, 'version') === 'v4')
    Reflect.set(error as object, 'message', PROVIDER_TOO_NEW);
  if (name !== 'AI_NoOutputGeneratedError' || !String(message).includes('Check the stream')) return;
  const why = cause === undefined ? WHERE : ` Cause: ${propertyOf(cause, 'message') ?? cause}`;
  Reflect.set(error as object, 'message', message + why);
}
