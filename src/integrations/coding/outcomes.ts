// Selects the outcomes that a coding agent may see. Those of another repository quote its code and its reviewers.

import { propertyOf } from '../../base/errors/record.js';
import { type Context, DEFAULT_OUTCOMES, type RecentOutcome } from '../../core/adapter/index.js';

/** Omits the outcomes of tasks whose `repo` or `repo_url` is none of `places`, the paths and URLs of one repository. */
export async function outcomesAt(
  places: readonly string[],
  outcomes: readonly RecentOutcome[],
  { client }: Pick<Context, 'client'>,
): Promise<RecentOutcome[]> {
  const tasks = await Promise.all(outcomes.map(({ task }) => client.task(task)));
  const isOurs = (parameters: unknown): boolean => {
    const place = propertyOf(parameters, 'repo') ?? propertyOf(parameters, 'repo_url');
    return typeof place !== 'string' || places.includes(place);
  };
  return outcomes.filter((_, at) => tasks[at] !== undefined && isOurs(tasks[at].parameters)).slice(0, DEFAULT_OUTCOMES);
}
