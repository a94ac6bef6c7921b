// The one rule by which an SDK agent fills its slots. core/tasks/rules/turns.ts chooses the class, and whether started work
// goes first. Within the class, the agent's own new tasks and those of the shared queues alternate.
//
// The scheduler takes the first choice when a slot is free. It reads further ones to learn what must be fetched.

import type { PriorityClass } from '../../../base/priority.js';
import { NEW_TURNS, nextTurn, type Turn, type Turns } from '../../tasks/rules/turns.js';

/** What the rule remembers of earlier choices. */
export interface Order {
  readonly turns: Turns;
  /** By class: whether the agent's own task is next, if a shared one waits too. */
  readonly isOwnNext: readonly boolean[];
}

export const NEW_ORDER: Order = { turns: NEW_TURNS, isOwnNext: [true, true, true, true] };

/** The work that waits, by class, and the free slots. A lookahead changes it. */
export interface Supply {
  readonly started: number[];
  readonly own: number[];
  /** The shared work that is here and may go next. */
  readonly buffered: number[];
  /** Whether the queues may hold more. */
  readonly backlog: readonly boolean[];
  /** The classes whose tasks are on their way, and which keep their turn. */
  readonly expected: readonly boolean[] | undefined;
  free: number;
  /** How many of the free slots any class may use. The others are reserved for P0. */
  unreserved: number;
}

export interface Choice {
  readonly turn: Turn;
  /** 'backlog': the task has yet to be fetched. */
  readonly source: 'started' | 'own' | 'buffered' | 'backlog';
  /** The order after this choice. */
  readonly order: Order;
}

/** Chooses the work for the next free slot, and removes both from `supply`. undefined: there is no slot, or no work. */
export function chooseNext({ turns, isOwnNext }: Order, supply: Supply): Choice | undefined {
  const { own, buffered, backlog, unreserved } = supply;
  if (supply.free <= 0) return undefined;
  const hasShared = (priority: number): boolean => buffered[priority]! > 0 || backlog[priority]!;
  const started = unreserved > 0 ? supply.started : [supply.started[0]!, 0, 0, 0];
  const others = own.map((count, priority) => (priority === 0 || unreserved > 0) && (count > 0 || hasShared(priority)));
  const turn = nextTurn(turns, started, others, supply.expected);
  if (turn === undefined) return undefined;

  const priority: PriorityClass = turn.class;
  const isOwn = own[priority]! > 0 && (isOwnNext[priority]! || !hasShared(priority));
  const shared = buffered[priority]! > 0 ? 'buffered' : 'backlog';
  const source = turn.isStarted ? 'started' : isOwn ? 'own' : shared;
  if (source !== 'backlog') supply[source][priority]! -= 1;
  supply.free -= 1;
  if (priority > 0) supply.unreserved -= 1;

  const isSameNext = turn.isStarted || isOwnNext[priority] !== isOwn;
  // The other classes do not compete for a reserved slot, and keep their place in the order.
  const after = unreserved > 0 ? turn.after : { ...turn.after, classes: turns.classes };
  return {
    turn,
    source,
    order: { turns: after, isOwnNext: isSameNext ? isOwnNext : isOwnNext.with(priority, !isOwn) },
  };
}
