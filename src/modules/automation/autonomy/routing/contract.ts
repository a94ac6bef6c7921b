// Schemas of learned routing, and of its comparison with least-load routing.
import { z } from 'zod';
import { identity, name } from '../../../../base/names.js';

/** auto: use learned routing where it proves better. shadow: only compare. off: record nothing. */
export const ROUTING_MODES = ['auto', 'shadow', 'off'] as const;
export const routingMode = z.enum(ROUTING_MODES);
export type RoutingMode = z.infer<typeof routingMode>;

const group = z.strictObject({
  attempts: z.int(),
  succeeded: z.number().nullable().meta({ description: 'The share of attempts that succeeded, 0 to 1.' }),
  typical_ms: z.int().nullable().meta({ description: 'The geometric mean duration of the successful attempts.' }),
});

export const routing = z.strictObject({
  /** The capability that is routed. */
  capability: name,
  label: z.string().optional().meta({
    description: "Such as `language=go`: only the tasks with this value of the capability's `route_by` are compared.",
  }),
  /** 'auto' uses learned routing where it proves better, 'shadow' only compares, and 'off' records nothing. */
  mode: routingMode,
  set_by: identity.optional().meta({ description: 'Who set the mode. Absent for the default mode, auto.' }),
  used: z.boolean().meta({ description: 'Whether learned routing is in use.' }),
  learned: group.meta({ description: 'Attempts that ran on the preferred agent.' }),
  others: group.meta({ description: 'Attempts that ran on another agent.' }),
  faster: z.number().nullable().meta({
    description:
      'The speedup of `learned` over `others`, counting a failure as four times the usual duration. null if there are too few attempts.',
  }),
  /** The comparison, for people. */
  says: z.string(),
});
export type Routing = z.infer<typeof routing>;
