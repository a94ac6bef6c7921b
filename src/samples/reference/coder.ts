// The implement capability of feature-dev: the coding agent that the file in MUSTER_CODING_AGENT describes.

import { InvalidInput } from '../../base/errors/errors.js';
import { readFileText } from '../../base/files/read-file.js';
import { readYaml } from '../../base/json/yaml.js';
import { validate } from '../../base/validation/validate.js';
import { untrustedOption } from '../../core/queue/tasks/untrusted/contract.js';
import { capability, type Offer } from '../../core/runtime/agent/capability.js';
import { codingAgent } from '../../integrations/coding/coding-agent.js';
import { codingCapability } from '../../integrations/coding/contract.js';
import { programOptions } from '../../integrations/coding/options.js';

const MAX_FILE_BYTES = 1_000_000;

export const implementContract = capability('implement', codingCapability);

const coderFile = programOptions.omit({ next: true }).extend({ untrusted: untrustedOption.optional() }).strict();

/** Throws INVALID_INPUT if the file is missing or wrong. */
export function configuredCoder(file: string): Offer {
  const what = `MUSTER_CODING_AGENT (${file})`;
  const text = readFileText(file, MAX_FILE_BYTES);
  const read = 'problem' in text ? text : readYaml(text.text);
  if ('problem' in read) throw InvalidInput(what, read.problem);
  // What people say about the coder's work, they say when they decide on its deployment.
  const learnFrom = [implementContract.name, 'pr-deployment'];
  return codingAgent(implementContract.name, { learnFrom, ...validate(coderFile, read.value, what) });
}
