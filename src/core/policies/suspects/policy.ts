// Attaches the isolation of suspects to the kernel.
import type { Policy } from '../../queue/policy.js';

export const suspectsPolicy: Policy = {
  name: 'suspects',
  hooks: 'core/policies/suspects/hooks',
};
