// Reads the options of a coding agent from a file.
import { InvalidInput } from '../../base/errors/errors.js';
import { untrustedOption } from '../../core/queue/task/untrusted/contract.js';
import { readSettings } from '../repositories/settings-file.js';
import { type CodingAgentOptions, programOptions } from './options.js';

const fileOptions = programOptions.omit({ next: true }).extend({ untrusted: untrustedOption.optional() }).strict();

/** Reads options for codingAgent() from a YAML file. Throws INVALID_INPUT, whose message calls the file `what`. */
export function readCodingOptions(file: string, what: string = file): CodingAgentOptions {
  const read = readSettings(fileOptions, file);
  if ('problem' in read) throw InvalidInput(what, read.problem);
  return read.value;
}
