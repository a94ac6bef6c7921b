// The recent outcomes of a capability, as the bundled agents put them into their prompts.
import { errorRecord } from '../../../base/errors/record.js';
import type { OutcomeOptions, RecentOutcome } from '../outcomes/contract.js';
import { describeOutcomes } from '../outcomes/describe.js';
import type { Context } from './context.js';

/** They only improve a prompt, so a failure to read them is logged, and does not fail the task. */
export async function lessonsOf(
  { recentOutcomes, signal, log }: Context,
  options?: OutcomeOptions,
  select?: (outcomes: readonly RecentOutcome[]) => Promise<readonly RecentOutcome[]>,
): Promise<string> {
  try {
    const outcomes = await recentOutcomes(options);
    return describeOutcomes(select === undefined || outcomes.length === 0 ? outcomes : await select(outcomes));
  } catch (error) {
    const { message } = errorRecord(error);
    if (signal.aborted) throw error;
    log.warn(`Continuing without the outcomes of earlier requests, which could not be read: ${message}`);
    return '';
  }
}
