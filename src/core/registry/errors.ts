// Agent registry errors.
import { defineError } from '../../base/errors/muster-error.js';

export const AgentNotFound = defineError(
  'AGENT_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) => `No agent '${id}' is registered. 'muster agent list' shows the registered agents.`,
);
export const AgentReplaced = defineError(
  'AGENT_REPLACED',
  { status: 409, retryable: false },
  (id: string) =>
    `Another process has registered as agent '${id}' and replaced this one, which receives no more tasks. Stop one of them, or give each a unique id.`,
);
// An agent stores this message as the failure of a task, so rewording it would change dead-letter fingerprints.
export const CapabilityPaused = defineError(
  'CAPABILITY_PAUSED',
  { status: 503, retryable: true, exit: 'failed' },
  (capability: string) =>
    `Capability '${capability}' is paused, so the task has not started. It starts after 'muster queue resume ${capability}'.`,
);
