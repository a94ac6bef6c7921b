// Reads the conversations that level 0.2 has recorded without a key.

import { ANSWER_KEY } from './answer-key.js';
import type { PastConversation } from './past.js';
import type { Identity } from './records.js';
import type { Series } from './series.js';

/** The names of the conversations that have called tools, and began with the same request as another. */
export function twinsAmong(conversations: readonly PastConversation[]): Set<string> {
  const unkeyed = conversations.filter(({ digests }) => digests !== undefined && digests.keyed === undefined);
  const byRequest = Map.groupBy(unkeyed, ({ digests }) => digests!.request ?? digests!.all);
  const twins = [...byRequest.values()].filter((same) => same.length > 1 && same.some(({ callsTools }) => callsTools));
  return new Set(twins.flat().map(({ name }) => name));
}

/** The answer of a chat had no key, and a call of the planner had its key only as its name. */
export function withImpliedKey(series: Series, { key, name }: Identity): PastConversation | undefined {
  if (key === undefined || (key !== ANSWER_KEY && key !== name)) return undefined;
  const [only, ...others] = series.recorded.filter(({ isAside }) => !isAside);
  const isFree = only !== undefined && series.unclaimed.has(only.number) && only.digests?.keyed === undefined;
  return isFree && others.length === 0 ? only : undefined;
}
