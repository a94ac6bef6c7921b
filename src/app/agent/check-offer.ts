// The request by which a move between releases has an agent check its own code against histories.
import { NotSupported } from '../../base/errors/errors.js';
import type { Offer } from '../../core/worker/capability.js';
import { CHECK_ACTION } from '../../core/workflows/histories/rules.js';
import type { StartAgent } from '../../integrations/changes/code.js';
import type { Instance } from '../instance.js';

/** Only the responder has it. It is not in the agent's card. */
export const checkOffer = (startAgent: StartAgent, instance: Instance, offers: readonly Offer[]): Offer => ({
  name: CHECK_ACTION,
  record: { name: CHECK_ACTION, description: '', parameters: {}, tags: [] },
  timeoutMs: undefined,
  async invoke(input, { tenant, untrusted, signal }) {
    // The findings quote the histories of any tenant.
    if (tenant !== undefined || untrusted !== undefined)
      throw NotSupported("A tenant's work and untrusted work cannot check workflows", 'Move them as an operator');
    const { checkOwnCode } =
      require('../../integrations/changes/verdicts.js') as typeof import('../../integrations/changes/verdicts.js');
    return checkOwnCode(startAgent, instance, offers, input, signal);
  },
});
