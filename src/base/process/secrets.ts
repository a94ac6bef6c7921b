// Secrets that stored definitions refer to by the name of an environment variable. A definition may not name any
// variable, since its author could otherwise have a process send REDIS_URL to a URL.

import { z } from 'zod';
import { SecretUnavailable } from '../errors/errors.js';
import { isEmptySecret } from '../net/webhook-signature.js';
import { isSecretVariable } from '../telemetry/own-secrets.js';
import { VARIABLE_NAME } from '../telemetry/redact.js';
import { type Config, fromEnvironment } from './config.js';

type Allowed = Pick<Config, 'MUSTER_ALLOWED_SECRETS'>;

/** The message does not repeat the input, which may be the secret itself. */
export const secretName = z
  .string()
  .regex(VARIABLE_NAME, 'must be the name of an environment variable, such as MUSTER_SECRET_GITHUB, not its value');

/** Why a definition may not name this variable, or undefined if it may. The variable need not be set. */
export function secretNameProblem(config: Allowed, name: string): string | undefined {
  if (isSecretVariable(name, config.MUSTER_ALLOWED_SECRETS)) return undefined;
  return `${name} does not start with MUSTER_SECRET_ and is not listed in MUSTER_ALLOWED_SECRETS`;
}

/** The value of a variable of this process. Throws SECRET_UNAVAILABLE if it is not allowed or not set. */
export function secretFromEnv(config: Allowed, name: string): string {
  const problem = secretNameProblem(config, name);
  if (problem !== undefined) throw SecretUnavailable(problem, 'rename the variable, or list it there');
  const value = fromEnvironment(name);
  if (value === undefined)
    throw SecretUnavailable(`${name} is not set`, 'set it, and restart the process that uses it');
  if (isEmptySecret(value))
    throw SecretUnavailable(`${name} has no key after its prefix`, 'correct it, and restart the process that uses it');
  return value;
}
