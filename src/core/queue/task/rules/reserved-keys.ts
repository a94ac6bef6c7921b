// The keys that Muster reserves among a task's effects and wait targets, and the limits on effects. They are stored
// data: the Lua scripts use the same values. No task key can start with '#'.

/** The prefix of effects that record SDK calls. They have a separate limit and are counted under this key. */
export const CALL = '#call:';
/**
 * The prefix of a reader that stands for the dead letters of an awaited task or run. Its id follows, and after a space
 * that of the task that has adopted it, if any; see replay/client-waits.ts.
 */
export const FAILURE_READER = '#failure:';
/** The maximum number of a task's recorded calls, and also of its other effects. */
export const MAX_CALLS = 100_000;
/** A call has an intent, a result, and a position in its series. */
export const MAX_CALL_RECORDS = 3 * MAX_CALLS;

/** The prefix of the effects that record artifacts. A number from 1 follows it. */
export const ARTIFACT = '#artifact:';
export const MAX_ARTIFACTS = 1000;

/** The effect that holds the token of a single attempt whose handler has begun; see policies/single-attempt.ts. */
export const BEGUN = '#begun';

/** Represents the approval in a task's list of wait targets. */
export const APPROVAL = '#approval';
/**
 * The prefix of an approval to continue a history that has lost steps, or that is held. Only a person who names its key
 * can give it.
 */
export const HISTORY_APPROVAL = '#history:';
/** Represents the earlier tasks of its order key in a blocked task's list of wait targets. */
export const ORDER = '#order';
/** Represents the replaced or skipped work that must stop before a blocked task starts. */
export const REPLACED = '#replaced';
/** Marks a blocked task that will end without running; see graph/fixed-outcome.lua. */
export const FIXED_OUTCOME = '#outcome';
/** The prefix of the effect that records a refused approval. */
export const REFUSAL = '#refusal';
/** The target of a wait for an event: '#event:<name>'. Format 1 also stores the event as an effect under this key. */
export const EVENT = '#event';
/** The target of a wait for the next message of an inbox: '#inbox:<name>'. */
export const INBOX = '#inbox';
/** The prefix of the target of a wait for a lock. A ticket that the task owns follows it. */
export const LOCK_TARGET = '#lock:';
/** The prefix of the target of a wait for a vote. Its id follows it. */
export const VOTE_TARGET = '#vote:';
/** The effect that lists the wait cycles which a task closed. Each cycle is a list of task ids and capabilities. */
export const WAIT_CYCLES = '#circles';

/** Recorded by the attempt of a budgeted task that ends with this handoff. */
export const handoffKeyOf = (token: number, number: number): string => `#handed:${token}:${number}`;
