// Attaches pauses and breakers to the kernel.
import type { Policy } from '../../queue/policy.js';

export const breakersPolicy: Policy = {
  name: 'breakers',
};
