// The agent's process, which server.mjs starts and restarts.
import { agent } from 'muster';
import { research } from './workflow.mjs';

process.on('disconnect', () => process.exit());
// With this short lease, the work of a killed agent resumes after 3 s instead of 15 s.
await agent('researcher', research).start({ settings: { MUSTER_LEASE_MS: 3000 } });
