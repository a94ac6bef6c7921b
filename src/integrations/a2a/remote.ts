// remote(): offers a remote A2A agent as a capability.
import { z } from 'zod';
import { type ConnectOptions, configOf } from '../../app/client/connect.js';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { name } from '../../base/names.js';
import { secretName } from '../../base/process/secrets.js';
import { type Duration, plainTimes } from '../../base/time/temporal.js';
import { validate } from '../../base/validation/validate.js';
import { capability, type Offer } from '../../core/adapter/index.js';
import { type Amounts, amounts } from '../../core/policies/budgets/contract.js';
import { CLEANUP_SUFFIX } from '../../core/queue/task/lineage.js';
import type { CapabilityOptions } from '../../core/tasks/capability-contract.js';
import { RemoteCall } from './call.js';
import { cleanupOffer } from './cleanup.js';
import { codeOf, REFUSED, UNAVAILABLE } from './errors.js';
import { remoteResult } from './parts.js';
import { type Caller, Peer } from './peer.js';

export interface RemoteOptions extends Omit<CapabilityOptions<z.ZodType, z.ZodType>, 'output' | 'chunk'> {
  /** The name of the capability. It never comes from the card, which could otherwise claim any of the fleet's tasks. */
  readonly as: string;
  /** The environment variable that holds the token or API key, such as MUSTER_SECRET_PARTNER. */
  readonly token_env?: string;
  /** The media types that the agent accepts, such as ['application/json']. Default: those of its card. */
  readonly inputModes?: readonly string[];
  /** What one remote task costs, such as { usd: 0.05 }. It is charged to the budget of the task. */
  readonly price?: Amounts;
  /** The longest time between two polls of a remote task. Default: 30 s. */
  readonly pollMs?: Duration;
  /** How long polls may fail before they count as failed attempts. Default: 1 hour. */
  readonly outageMs?: Duration;
  /** Settings for the first request for the card, as in connect(). Tasks use the settings of their agent. */
  readonly settings?: ConnectOptions['settings'];
}

const ownOptions = z.object({
  as: name.max(63 - CLEANUP_SUFFIX.length),
  token_env: secretName.optional(),
  inputModes: z.array(z.string()).optional(),
  price: amounts.optional(),
  pollMs: z.number().min(50).max(86_400_000).default(30_000),
  outageMs: z.number().min(0).default(3_600_000),
});

/**
 * Resolves to the offers with which an agent passes tasks on to the A2A agent at `url`: the capability `as`, and one
 * that cancels remote tasks. `url` is the agent's base URL, or that of its card. Rejects if the card is refused or
 * unusable, but not if the remote agent is unavailable.
 */
export async function remote(url: string, options: RemoteOptions): Promise<readonly Offer[]> {
  const own = validate(ownOptions, plainTimes(options), 'An option of remote()');
  const { as, token_env, inputModes, price, pollMs: _, outageMs: __, settings, ...rest } = options;
  if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol))
    throw InvalidInput('The URL of the remote agent', 'it is not an http or https URL');
  const peer = new Peer(new URL(url), { tokenEnv: token_env, inputModes });
  const description = await describe(peer, { config: configOf({ settings }) });
  const { breaker = {} } = rest;
  const spec = { peer, price, pollMs: own.pollMs, outageMs: own.outageMs };
  const offer = capability(as, {
    ...rest,
    description: rest.description ?? description,
    output: remoteResult,
    breaker: breaker && { ...breaker, ignore: [...(breaker.ignore ?? []), REFUSED] },
  }).handle((input, context) => {
    if (context.kind !== 'task')
      throw NotSupported(`'${as}' is a remote agent, and a request cannot wait for it`, 'Submit a task instead');
    return new RemoteCall(spec, context).run(input);
  });
  return [offer, cleanupOffer(as, peer)];
}

/** People and models read descriptions, so the card's own words are marked as a quotation. */
async function describe(peer: Peer, caller: Caller): Promise<string> {
  const ours = `The remote A2A agent at ${peer.host}.`;
  try {
    const { description } = await peer.card(caller);
    return description === '' ? ours : `${ours} Its card says: ${peer.quote(caller, description)}`;
  } catch (error) {
    if (codeOf(error) === UNAVAILABLE) return ours;
    throw error;
  }
}
