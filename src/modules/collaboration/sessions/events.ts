// Events of sessions: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

/** Threads emit agent.collab.* too. `session` and `thread` are then both the id of the thread. */
const placeOf = ({ session, thread }: { readonly session: string; readonly thread?: string }): string =>
  `${thread === undefined ? 'session' : 'thread'} ${session}`;

export const sessionEvents = {
  /** A session started. In session events, `agent` is the acting agent or client. See docs/guides/collaboration.md. */
  'session.started': event<{ readonly session: string; readonly agent: string; readonly topic: string }>({
    level: 'info',
    message: (e) => `session ${e.session} started by ${e.agent}`,
  }),
  /** The session was completed with an outcome. */
  'session.completed': event<{
    readonly session: string;
    readonly agent: string;
    readonly findings: number;
    readonly duration_ms: number;
  }>({
    level: 'info',
    message: (e) => `session ${e.session} completed by ${e.agent}, with ${e.findings} findings`,
  }),
  /** An agent joined the session, or opened a thread. For a thread, `session` and `thread` are both its id. */
  'agent.collab.started': event<{
    readonly agent: string;
    readonly session: string;
    readonly thread?: string;
    readonly focus?: string;
  }>({
    level: 'info',
    message: (e) => `${e.agent} joined ${placeOf(e)}`,
  }),
  /**
   * The session was completed: emitted for each participant. Or a thread ended: emitted once, for the agent that opened
   * it.
   */
  'agent.collab.ended': event<{ readonly agent: string; readonly session: string; readonly thread?: string }>({
    level: 'debug',
    message: (e) => `${e.agent} left ${placeOf(e)}`,
  }),
  /** A finding was added to the session. */
  'finding.reported': event<{
    readonly session: string;
    readonly finding: string;
    readonly category: string;
    readonly agent: string;
    readonly confidence?: number | undefined;
  }>({
    level: 'debug',
    message: (e) => `${e.agent} reported ${e.category} ${e.finding} in session ${e.session}`,
  }),
  /** The added finding is a hypothesis. */
  'hypothesis.proposed': event<{ readonly session: string; readonly finding: string; readonly agent: string }>({
    level: 'debug',
    message: (e) => `${e.agent} proposed hypothesis ${e.finding} in session ${e.session}`,
  }),
  /** The hypothesis was confirmed or refuted. */
  'hypothesis.validated': event<{
    readonly session: string;
    readonly finding: string;
    readonly agent: string;
    readonly holds: boolean;
  }>({
    level: 'info',
    message: (e) => `${e.agent} ${e.holds ? 'confirmed' : 'refuted'} hypothesis ${e.finding} in session ${e.session}`,
  }),
  /** An agent proposed an action. */
  'agent.action.proposed': event<{
    readonly session: string;
    readonly action: string;
    readonly type: string;
    readonly target: string;
    readonly agent: string;
    readonly requires_approval: boolean;
  }>({
    level: 'info',
    message: (e) =>
      `${e.agent} proposed action ${e.action} in session ${e.session}${e.requires_approval ? ', which needs approval' : ''}`,
  }),
  /** The action was carried out. `status`: `completed` or `failed`. */
  'agent.action.completed': event<{
    readonly session: string;
    readonly action: string;
    readonly type: string;
    readonly agent: string;
    readonly status: 'completed' | 'failed';
  }>({
    level: 'info',
    message: (e) => `action ${e.action} in session ${e.session} ${e.status}, by ${e.agent}`,
  }),
};
