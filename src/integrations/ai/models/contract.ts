// The vocabulary of model calls in steps, events and metrics.

/**
 * Why a model was asked. preferred: it is the first for the stated complexity. budget: the budget does not cover the
 * models before it. fallback: the previous model was unavailable. escalation: the previous answer failed its schema.
 */
export const CHOICE_REASONS = ['preferred', 'budget', 'fallback', 'escalation'] as const;
export type ChoiceReason = (typeof CHOICE_REASONS)[number];

/**
 * invalid: the answer failed its schema. unavailable: the provider was overloaded, unreachable or rate limited, or its
 * breaker was open. failed: any other error.
 */
export const CALL_OUTCOMES = ['answered', 'cached', 'invalid', 'unavailable', 'failed'] as const;
export type CallOutcome = (typeof CALL_OUTCOMES)[number];
