// The pure rule for a call whose messages are those of a recorded conversation, and whose request is not. It is either
// that call after a deployment, or another call.
import type { Digests } from '../identity.js';
import type { PastConversation } from '../past.js';

export type Match =
  /** The call receives the record. */
  | 'keep'
  /** The same, but nothing new starts until the code has followed the history to its end. */
  | 'verify'
  /** Nothing depends on the record, so the call replaces it. */
  | 'discard'
  /** Keeping could give a wrong answer, and asking could repeat an effect. */
  | 'stop';

export interface Asker {
  readonly digests: Digests;
  readonly offersTools: boolean;
  /** The prompt that its edited instructions stand for, if twins.ts can tell. */
  readonly twin: string | undefined;
  /** Workflow code outside steps, which makes the same calls in every attempt unless it is edited. */
  readonly isDeterministic: boolean;
  /** An earlier attempt has failed. Other code then often skips the work that it has done. */
  readonly hasFailed: boolean;
  /** The code has left the record behind: it has reached the end of the history, or a later record of these messages. */
  readonly hasPassed: boolean;
}

/** undefined: the record has nothing to do with the call. */
export function matchOf(past: PastConversation, asker: Asker): Match | undefined {
  const { callsTools, expectsMore, isInterrupted, followedBy, isLast } = past;
  const { digests, twin, offersTools, isDeterministic, hasFailed, hasPassed } = asker;
  const { all, format = digests.format } = past.digests!;
  const isSameQuestion = (all === digests.all || all === twin) && format === digests.format;
  const isInProgress = isInterrupted || (expectsMore && isLast && (isDeterministic || !hasFailed));
  const isTrusted = isInProgress || (isSameQuestion && (isDeterministic || callsTools));
  if (isDeterministic && past.followsUndone && all !== digests.all) return past.hasActed ? 'stop' : 'discard';
  if (isTrusted && (offersTools || !callsTools)) return 'keep';
  if (isInProgress && !isSameQuestion) return 'stop';
  if (hasPassed) return isDeterministic && callsTools ? 'stop' : undefined;
  if (isDeterministic) return isLast && !callsTools ? 'discard' : 'verify';
  if (!hasFailed && (callsTools ? followedBy !== undefined : followedBy === 'action')) return 'verify';
  return callsTools ? 'stop' : undefined;
}
