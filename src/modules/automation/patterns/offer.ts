// patterns(): the workflow that runs patterns. Its code is loaded only by agents that offer it.
import type { Offer } from '../../../core/worker/capability.js';

/**
 * The `run-pattern` workflow, which runs patterns. Offer it from your own agent, or start the reference agent
 * `orchestrator`.
 */
export function patterns(): Offer {
  return (require('./run-patterns.js') as typeof import('./run-patterns.js')).runPatterns;
}
