// Implements context.recentOutcomes() for a task.

import type { ContextSteps } from '../../workflows/engine/context-steps.js';
import { throughOutages } from '../../workflows/engine/outage.js';
import type { OutcomeOptions, RecentOutcome } from '../outcomes/contract.js';
import { checkedOptions, readOutcomes } from '../outcomes/read.js';
import type { Attempt } from './attempt.js';

/**
 * Every attempt gets the same list. `workflow`: the steps of the workflow, if the task is one. Its own code records
 * the list in the history, which may outlast Redis. The code of a step, which a replay skips, records it with the task.
 */
export function recentOutcomes(
  attempt: Attempt,
  workflow: ContextSteps | undefined,
  given: OutcomeOptions | undefined,
): Promise<readonly RecentOutcome[]> {
  const options = checkedOptions(given);
  const { calls, client, message, signal, readUntrusted } = attempt;
  const { instance } = client;
  const read = () =>
    throughOutages(instance, signal, () =>
      readOutcomes(instance.ports.tasks, { ...message, untrusted: attempt.untrusted }, options, readUntrusted),
    );
  if (workflow !== undefined && calls.pass === undefined) return workflow.outcomes(read);
  return calls.once(
    { name: 'recentOutcomes', content: [message.capability, options], by: attempt.agent, mayVary: true },
    read,
  );
}
