// Finds the actions of all sessions that await approval.
import type { Action } from './contract.js';
import type { SessionStore, UndecidedSession } from './redis-store.js';

/** Only the sessions that changed most recently are searched. */
const MAX_SESSIONS = 1000;
const PAGE = 500;

export interface PendingAction {
  readonly session: string;
  readonly topic: string;
  readonly action: Action;
}

/** Oldest first. */
export async function pendingActions(store: SessionStore): Promise<PendingAction[]> {
  const found = await Promise.all((await store.undecided(MAX_SESSIONS)).map((session) => proposedIn(store, session)));
  return found.flat().sort((a, b) => Date.parse(a.action.at) - Date.parse(b.action.at));
}

async function proposedIn(store: SessionStore, { id, topic, actions, decided }: UndecidedSession) {
  const found: Action[] = [];
  for (let after = decided; after < actions; after += PAGE) {
    const page = await store.actions(id, { after, limit: Math.min(PAGE, actions - after) });
    found.push(...(page ?? []).filter(({ status }) => status === 'proposed'));
  }
  return found.map((action) => ({ session: id, topic, action }));
}
