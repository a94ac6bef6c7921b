// How a capability is offered to callers outside the fleet. The exposure is part of the capability's record.
import { z } from 'zod';
import { type Amounts, amounts } from '../../policies/budgets/contract.js';

export const PROTOCOLS = ['a2a', 'mcp'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** The parts of a model's work that outside callers see only if the capability reveals them. */
const DETAILS = ['reasoning', 'tools', 'sources'] as const;
export type Detail = (typeof DETAILS)[number];

/** The budget of a guest's task, if the exposure states none. */
export const GUEST_BUDGET: Amounts = { usd: 1, tokens: 1_000_000 };

const protocols = z.array(z.enum(PROTOCOLS)).max(PROTOCOLS.length);
const terms = z.strictObject({
  protocols,
  budget: amounts.optional().meta({
    description: 'The budget of each task that an outside caller starts. Default: 1 USD and a million tokens.',
  }),
  reveal: z
    .array(z.enum(DETAILS))
    .optional()
    .meta({ description: "What callers see of a model's stream besides its answer. Default: nothing." }),
});

/** In an agent's card, where unknown fields are kept. */
export const exposure = z
  .union([protocols, terms.loose()])
  .meta({ description: 'The protocols over which outside callers may start the capability. Default: none.' });

/** The option of capability(). */
export const exposureOption = z.union([protocols, terms]);
export type Exposure =
  | readonly Protocol[]
  | { readonly protocols: readonly Protocol[]; readonly budget?: Amounts; readonly reveal?: readonly Detail[] };

/** Begins the tenant and the limit of an outside caller whose credentials name no tenant. */
export const GUEST_PREFIX = 'guest:';
/** Whether the name has a form that Muster gives to an outside caller: its kind and id, or a digest of those. */
export const isGuestKey = (name: string): boolean => /^guest:((key|token|local):[\w.-]{1,48}|\w{16,22})$/.test(name);
/** Whether work with this mark stems from an outside caller. */
export const isGuestMark = (mark: { readonly source: string } | undefined): boolean =>
  PROTOCOLS.some((protocol) => mark?.source.startsWith(`${protocol}:`));

/** The labels of a task that an outside caller started: the caller's name, and the protocol. */
export const CALLER_LABEL = 'muster.caller';
export const PROTOCOL_LABEL = 'muster.protocol';

/** In the metadata of the status message of a failed A2A task: whether a new task with the same input may succeed. */
export const RETRYABLE_KEY = 'muster/retryable';

/** Why askCaller() is refused. */
export const NO_CALLER = 'This task was not started over A2A, so it has no caller to ask';
