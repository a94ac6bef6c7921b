// `muster/client`: a typed client of the HTTP API for serverless and edge functions. See docs/guides/application.md.
// Nothing here may load zod or a module of Node.
export { MusterError } from '../../base/errors/muster-error.js';
export { applyEntries } from '../../core/data/output/apply-entries.js';
export type { StreamEntry } from '../../core/data/output/contract.js';
export type { Task, TaskOutcome } from '../../core/tasks/contract.js';
export { TaskHandle } from '../../core/tasks/handle.js';
export { createClient, HttpClient, type HttpSubmitOptions } from './client.js';
export { contract } from './contract.js';
export type { HttpClientOptions } from './transport.js';
