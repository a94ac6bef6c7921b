// Metrics of handoffs.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter } from '../../../base/telemetry/define-metric.js';
import type { handoffEvents } from './events.js';

export const handoffs = counter('muster_handoffs_total', 'Task handoffs, by status.', {
  status: ['requested', 'accepted', 'declined'],
});

export const counts: Counts<typeof handoffEvents> = {
  'agent.handoff.requested': (_, m) => m.add(handoffs, { status: 'requested' }),
  'agent.handoff.accepted': (_, m) => m.add(handoffs, { status: 'accepted' }),
  'agent.handoff.declined': (_, m) => m.add(handoffs, { status: 'declined' }),
};
