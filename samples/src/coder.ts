// The implement capability of feature-dev: the coding agent that the file in MUSTER_CODING_AGENT describes.

import { capability, type Offer } from 'muster';
import { codingAgent, codingCapability, readCodingOptions } from 'muster/coding';

export const implementContract = capability('implement', codingCapability);

/** Throws INVALID_INPUT if the file is missing or wrong. */
export function configuredCoder(file: string): Offer {
  const options = readCodingOptions(file, `MUSTER_CODING_AGENT (${file})`);
  // What people say about the coder's work, they say when they decide on its deployment.
  const learnFrom = [implementContract.name, 'pr-deployment'];
  return codingAgent(implementContract.name, { learnFrom, ...options });
}
