// Metrics of sessions.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, histogram, LONG } from '../../../base/telemetry/define-metric.js';
import { ACTION_TYPES, CATEGORIES } from './contract.js';
import type { sessionEvents } from './events.js';

export const sessionsStarted = counter('muster_sessions_started_total', 'Sessions started.');
export const sessionsCompleted = counter('muster_sessions_completed_total', 'Sessions completed with an outcome.');
export const sessionSeconds = histogram(
  'muster_session_duration_seconds',
  'Time from the start of a session to its outcome.',
  LONG,
);
export const sessionFindings = counter('muster_session_findings_total', 'Findings reported in sessions.', {
  category: CATEGORIES,
});
export const sessionActions = counter('muster_session_actions_total', 'Actions of sessions that were carried out.', {
  type: ACTION_TYPES,
  status: ['completed', 'failed'],
});

export const counts: Counts<typeof sessionEvents> = {
  'session.started': (_, m) => m.add(sessionsStarted, {}),
  'session.completed': (e, m) => {
    m.add(sessionsCompleted, {});
    m.observeMs(sessionSeconds, {}, e.duration_ms);
  },
  'finding.reported': (e, m) => m.add(sessionFindings, { category: e.category }),
  'agent.action.completed': (e, m) => m.add(sessionActions, { type: e.type, status: e.status }),
};
