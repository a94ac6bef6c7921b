// The entry point `muster/coding`: runs a coding agent as a worker. See docs/guides/coding-agents.md.
export { codingAgent } from './coding-agent.js';
export { type CodingInput, type CodingResult, codingCapability } from './contract.js';
export { readCodingOptions } from './file.js';
export type { CodingAgentOptions, FinishedTurn, McpServer, ToolCall, ToolKind } from './options.js';
