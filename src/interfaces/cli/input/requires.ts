// Reads the option --requires.

import { validate } from '../../../base/validation/validate.js';
import { requiredTags } from '../../../core/queue/routing/contract.js';
import type { Options } from '../program/command.js';

export const readRequires = ({ requires }: Options): { readonly requires?: string[] } =>
  requires === undefined ? {} : { requires: validate(requiredTags, [requires].flat(), '--requires') };
