// Has an agent with the SDK check its own code. The agent's side is app/agent/check-offer.ts.
import type { RequestOptions } from '../../../core/messaging/requests/options.js';
import { CHECK_ACTION } from '../../../core/workflows/histories/rules.js';
import type { Verdicts } from './contract.js';
import type { Checker } from './move-fit.js';

export interface Requester {
  request(target: string, action: string, parameters: unknown, options: RequestOptions): Promise<unknown>;
}

export const remoteChecker = (client: Requester, signal: AbortSignal | undefined): Checker => ({
  canCheck: ({ kind }) => kind === 'full',
  check: async ({ agent_id }, ids) =>
    (await client.request(agent_id, CHECK_ACTION, { ids }, { wait: true, ...(signal && { signal }) })) as Verdicts,
});
