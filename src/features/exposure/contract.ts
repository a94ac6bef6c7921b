// How a capability is offered to callers outside the fleet. The exposure is part of the capability's record.
import { z } from 'zod';
import { amounts } from '../budgets/contract.js';

export const PROTOCOLS = ['a2a', 'mcp'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

const protocols = z.array(z.enum(PROTOCOLS)).max(PROTOCOLS.length).readonly();

export const exposure = z
  .union([
    protocols,
    z.strictObject({
      protocols,
      budget: amounts.optional().meta({ description: 'The budget of each task that an outside caller starts.' }),
    }),
  ])
  .meta({ description: 'The protocols over which outside callers may start the capability. Default: none.' });
export type Exposure = z.infer<typeof exposure>;

/** The labels of a task that an outside caller started: the caller's name, and the protocol. */
export const CALLER_LABEL = 'muster.caller';
export const PROTOCOL_LABEL = 'muster.protocol';
