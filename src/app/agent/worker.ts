// The parts of a running agent. The first agent that starts loads them, so a program that only submits never does.

export { KeptBroadcasts } from '../../core/messaging/requests/kept-broadcasts.js';
export { Draining } from '../../core/worker/draining.js';
export { Intake } from '../../core/worker/intake/intake.js';
export { readReplicaInbox } from '../../core/worker/intake/replica-inbox.js';
export { Lease } from '../../core/worker/lease/lease.js';
export { Responder } from '../../core/worker/responder.js';
