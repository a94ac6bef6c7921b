// The manager's services for conversations: one ends the turns that no reader ends, and one deletes what has expired.

import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { errorMessage } from '../../../base/errors/record.js';
import type { ChatDeps } from './ports.js';

const INTERVAL_MS = 5000;
/** Turns may wait for days, so a round checks only some of those that it has checked before. */
const MIN_RECHECKS = 100;
/** Each is checked within this many rounds, well before the chunks of its answer expire. */
const MAX_ROUNDS = 60;
const CONCURRENCY = 10;
const SWEEP_BATCH_SIZE = 100;

export function conversationKeepers(deps: ChatDeps): Service[] {
  const { conversations, clock } = deps;
  const options = { clock, emitter: deps.emitter, everyMs: INTERVAL_MS, startsWithWait: true, reportsOnce: true };
  const sweep = async (signal: AbortSignal): Promise<void> => {
    while (!signal.aborted && (await conversations.sweep(SWEEP_BATCH_SIZE)) === SWEEP_BATCH_SIZE);
  };
  return [repeat('turns', settler(deps), options), repeat('conversations', sweep, options)];
}

function settler(deps: ChatDeps): (signal: AbortSignal) => Promise<void> {
  /** The conversations with open turns, least recently checked first. */
  const checked = new Set<string>();
  return async (signal) => {
    const open = new Set<string>();
    for await (const page of deps.conversations.withOpenTurns()) for (const id of page) open.add(id);
    for (const id of checked) if (!open.has(id)) checked.delete(id);
    const again = [...checked].slice(0, Math.max(MIN_RECHECKS, Math.ceil(open.size / MAX_ROUNDS)));
    const due = [...[...open].filter((id) => !checked.has(id)), ...again].values();
    const failures: string[] = [];
    const work = async (): Promise<void> => {
      for (const id of due) {
        if (signal.aborted) return;
        checked.delete(id);
        checked.add(id);
        // Loaded here, since many installations have no conversations.
        const { settleConversation } = require('./turns.js') as typeof import('./turns.js');
        await settleConversation(deps, id).catch((error) => failures.push(`'${id}': ${errorMessage(error)}`));
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    if (failures.length === 0 || signal.aborted) return;
    const text = `Could not check ${failures.length} of the conversations, such as ${failures[0]}`;
    reportFailure(deps.emitter, 'turns', text);
  };
}
