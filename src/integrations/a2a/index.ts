// `muster/a2a`: remote A2A agents as capabilities of the fleet. See docs/integrations/a2a.md.
export type { RemoteFile, RemoteResult } from './parts.js';
export { type RemoteOptions, remote } from './remote.js';
