// The schema of an offer: what the release that will run a task declares about its capability.
import { z } from 'zod';
import { gives } from '../../../base/validation/named-schemas.js';

/** What the release that will run a task declares about its capability. */
export const offer = gives(
  'CapabilityOffer',
  z.strictObject({
    agents: z.int().meta({ description: 'The number of online agents that could run the task. If 0, it would wait.' }),
    release: z.string().optional(),
    description: z.string().optional(),
    parameters: z
      .record(z.string(), z.unknown())
      .optional()
      .meta({ description: 'The JSON Schema of the input. Absent if no such agent is registered.' }),
  }),
);
/** What the release that will run a task declares about its capability. */
export type CapabilityOffer = z.infer<typeof offer>;
