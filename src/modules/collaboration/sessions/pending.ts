// Finds the actions of all sessions that await approval.
import type { Action } from './contract.js';
import type { SessionStore, StoredSummary } from './store.js';

/** Only the sessions that changed most recently are searched. */
const MAX_SESSIONS = 1000;
const PAGE = 500;

export interface PendingAction {
  readonly session: string;
  readonly topic: string;
  readonly action: Action;
}

/** By store and session: how many of its first actions are decided. Decisions are final, so these are read only once. */
const decided = new WeakMap<SessionStore, ReadonlyMap<string, number>>();

/** Oldest first. */
export async function pendingActions(store: SessionStore): Promise<PendingAction[]> {
  const before = decided.get(store);
  const after = new Map<string, number>();
  const found = (await store.list(MAX_SESSIONS)).map(async (session) => {
    // The id of an expired session may be used again.
    const key = `${session.id} ${session.startedAt}`;
    const actions = await proposedIn(store, session, before?.get(key) ?? 0);
    after.set(key, actions.length === 0 ? session.actions : Number(actions[0]!.id) - 1);
    return actions.map((action) => ({ session: session.id, topic: session.topic, action }));
  });
  const pending = (await Promise.all(found)).flat();
  decided.set(store, after);
  return pending.sort((a, b) => Date.parse(a.action.at) - Date.parse(b.action.at));
}

async function proposedIn(store: SessionStore, { id, actions }: StoredSummary, from: number): Promise<Action[]> {
  const found: Action[] = [];
  for (let after = from; after < actions; after += PAGE) {
    const page = await store.actions(id, { after, limit: Math.min(PAGE, actions - after) });
    found.push(...(page ?? []).filter(({ status }) => status === 'proposed'));
  }
  return found;
}
