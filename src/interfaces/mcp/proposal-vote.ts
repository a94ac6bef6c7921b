// The vote on an action that swarm.propose_action has proposed. The vote is advice: nothing here changes the status of
// an action, so no ballot can replace a person's approval.

import { MAX_QUESTION, type Vote } from '../../core/ports/votes/contract.js';
import { idOfKey } from '../../core/queue/submit/prepare.js';
import type { Action } from '../../modules/collaboration/sessions/contract.js';
import type { McpAgent } from './agent.js';

/** Returns the action's vote. The first call opens it among the session's participants. */
export async function voteOn(agent: McpAgent, session: string, action: Action): Promise<Vote> {
  const { sessions, votes } = agent.client();
  // The time tells the action apart from one of an earlier session with the same id.
  const idempotencyKey = `action ${session} ${action.id} ${action.at}`;
  const opened = await votes.get(idOfKey(idempotencyKey, agent.origin().caller));
  if (opened !== undefined) return opened;
  const { participants } = await sessions.at(session).read();
  return votes.open(questionOf(session, action), { voters: participants.map(({ name }) => name), idempotencyKey });
}

/** JSON, so that the HTTP API also returns it as `proposal`. */
function questionOf(session_id: string, { id: action_id, by, type, target, parameters }: Action): string {
  const about = { session_id, action_id, by, type, target };
  const whole = JSON.stringify({ ...about, parameters });
  return whole.length <= MAX_QUESTION ? whole : JSON.stringify({ ...about, omitted: ['parameters'] });
}
