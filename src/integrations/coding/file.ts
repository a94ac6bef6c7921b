// Reads the options of a coding agent from a file.
import { InvalidInput } from '../../base/errors/errors.js';
import type { PlainTimes } from '../../base/time/temporal.js';
import type { BreakerLimits } from '../../core/policies/breakers/contract.js';
import { untrustedOption } from '../../core/queue/task/untrusted/contract.js';
import { readSettings } from '../repositories/settings-file.js';
import { type CodingAgentOptions, programOptions } from './options.js';

const fileOptions = programOptions.omit({ next: true }).extend({ untrusted: untrustedOption.optional() }).strict();

/** The options of codingAgent(), with their durations in ms. */
type FileOptions = Omit<PlainTimes<CodingAgentOptions>, 'breaker'> & {
  /** The circuit breaker settings. */
  readonly breaker?: false | BreakerLimits;
};

/** Reads options for codingAgent() from a YAML file. Throws INVALID_INPUT, whose message calls the file `what`. */
export function readCodingOptions(file: string, what: string = file): FileOptions {
  const read = readSettings(fileOptions, file);
  if ('problem' in read) throw InvalidInput(what, read.problem);
  return read.value;
}
