// `muster/ai`: durable model calls and tool calls for the AI SDK. See docs/integrations/ai-sdk.md.
export type { ModelEntry } from './candidates.js';
export type { Complexity } from './choice.js';
export { type Durable, durable } from './durable.js';
export type { DurableEmbeddingModel, EmbeddingOptions } from './embedding.js';
export type { McpOptions } from './mcp.js';
export type { McpClient } from './mcp-connection.js';
export type { DurableModel, ModelOptions } from './model.js';
export { type Advisor, advisorOf, type Opinion, type Question } from './opinion.js';
export { priceOf, type TokenCounts } from './price-of.js';
export type { Price } from './prices.js';
export type { EmbeddingModel, Model } from './protocol.js';
export type { ModelRecord, ToolRecord } from './step-records.js';
export type { StreamSource } from './stream.js';
export type { DurableToolOptions } from './tool-options.js';
export type { ToolApproval } from './tool-run.js';
export type { ToolsOptions } from './tools.js';
