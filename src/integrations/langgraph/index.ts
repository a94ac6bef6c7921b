// `muster/langgraph`: graphs of LangGraph.js on Muster. See docs/integrations/langgraph.md.
export { type AskOptions, ask } from './ask.js';
export { type GraphOptions, graphCapability } from './capability.js';
export { contextOf, type NodeRuntime } from './contexts.js';
export { type Embedder, MeteredEmbeddings } from './embeddings.js';
export type { Graph } from './invoke.js';
export { TenantCache } from './node-cache.js';
export { MusterSaver } from './saver.js';
export { TenantStore } from './tenant-store.js';
