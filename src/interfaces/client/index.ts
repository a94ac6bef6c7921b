// `muster/client`: a typed client of the HTTP API for serverless and edge functions. See docs/guides/application.md.
// Nothing here may load zod or a module of Node.
export { MusterError } from '../../base/errors/muster-error.js';
export { applyEntries } from '../../core/queue/output/apply-entries.js';
export type { StreamEntry } from '../../core/queue/output/contract.js';
export type { Task, TaskOutcome } from '../../core/queue/tasks/contract.js';
export { TaskHandle } from '../../core/queue/tasks/handle.js';
export { createClient, HttpClient, type HttpSubmitOptions } from './client.js';
export { contract } from './contract.js';
export type { HttpClientOptions } from './transport.js';
