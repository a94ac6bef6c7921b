// The options of a circuit breaker. Omitted options default to the configured settings.
import { z } from 'zod';
import { AGENT_PATTERN, LIMIT_PATTERN, show } from '../../../base/names.js';

/** One capability of one agent. */
export interface AgentCapability {
  readonly capability: string;
  readonly agent: string;
  readonly release?: string | undefined;
  /** The tenant of a task, whose breakers then apply too. */
  readonly tenant?: string | undefined;
}

export const breakerLimits = z.strictObject({
  /** The rolling window in which outcomes are counted. */
  windowMs: z.int().min(100).max(3_600_000).optional(),
  /** With fewer outcomes in the window, the breaker never opens. */
  volume: z.int().min(1).max(1_000_000).optional(),
  /** The percentage of failures at which it opens. */
  percent: z.number().min(1).max(100).optional(),
  /** How long it stays open the first time. */
  openMs: z.int().min(50).max(3_600_000).optional(),
  /** The maximum time that it stays open. */
  maxOpenMs: z.int().min(50).max(86_400_000).optional(),
});

export const capabilityBreaker = breakerLimits.extend({
  /** Error codes that do not count as failures. */
  ignore: z.array(z.string().min(1).max(200)).max(100).optional(),
});
export type BreakerLimits = Readonly<z.infer<typeof capabilityBreaker>>;

/** The same options as stored in an agent's card, where a later version may add fields. */
const { windowMs, volume, percent, openMs, maxOpenMs } = breakerLimits.shape;
export const recordedLimits = { window_ms: windowMs, volume, percent, open_ms: openMs, max_open_ms: maxOpenMs };
export const breakerRecord = z.union([
  z.literal(false),
  z.looseObject({ ...recordedLimits, ignore: capabilityBreaker.shape.ignore }),
]);
export type BreakerRecord = Readonly<z.infer<typeof breakerRecord>>;

/**
 * 'billing' (an external service), 'capability:deploy' (for the whole fleet), 'deploy@ann' (for one agent), or
 * 'tenant:deploy:acme' (for one tenant). The second and the last may end with a release: 'capability:deploy/v2'.
 */
const part = '[a-z0-9][a-z0-9_-]{0,62}';
const ofAgent = `${part}@${AGENT_PATTERN.source.slice(1, -1)}`;
const ofTenant = `tenant:${part}(\\.${part})?:${LIMIT_PATTERN.source.slice(1, -1)}`;
const ofRelease = `(capability:${part}|${ofTenant})/[A-Za-z0-9][\\w.+-]{0,63}`;
export const breakerName = z
  .string()
  .regex(new RegExp(`^(${part}|capability:${part}|${ofAgent}|${ofTenant}|${ofRelease})$`), {
    error: ({ input }) =>
      `${show(input)} is not a breaker's name: use '<name>', 'capability:<name>', '<capability>@<agent>' or 'tenant:<capability>:<tenant>'`,
  });

/** A breaker in `breaker show --json` and in the API. */
export const breaker = z.strictObject({
  breaker: z.string(),
  state: z.enum(['closed', 'open', 'half_open']),
  of: z
    .enum(['outside', 'capability', 'agent', 'tenant'])
    .optional()
    .meta({ description: 'What the breaker protects.' }),
  since: z.string().optional(),
  trips: z.int().optional().meta({ description: 'The number of consecutive times it has opened.' }),
  by: z.string().optional().meta({ description: 'The instance whose report opened it, or the operator.' }),
  error: z.strictObject({ code: z.string(), message: z.string() }).optional(),
  reason: z.string().optional().meta({ description: 'The reason that the operator gave.' }),
  try_at: z.string().optional(),
  tried_in_ms: z.number().optional(),
  probe: z.strictObject({ holder: z.string(), until: z.string() }).optional(),
  rules: z
    .strictObject({
      window_ms: z.number(),
      volume: z.number(),
      percent: z.number(),
      open_ms: z.number(),
      max_open_ms: z.number(),
    })
    .optional(),
});
export type Breaker = z.infer<typeof breaker>;

/** Parses 'tenant:deploy:acme' or 'tenant:deploy.ann:acme'. undefined for any other breaker. */
export function tenantOf(
  name: string,
): { readonly capability: string; readonly tenant: string; readonly agent: string | undefined } | undefined {
  const [, capability, agent, tenant] = /^tenant:([^.:]+)(?:\.([^:]+))?:([^/]+)/.exec(name) ?? [];
  return capability === undefined || tenant === undefined ? undefined : { capability, tenant, agent };
}
