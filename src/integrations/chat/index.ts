// `muster/chat`: the agent and the route of a chat. `muster/chat/browser` has its page. See docs/guides/chat.md.
export { type Answering, type ChatOptions, type ChatTurn, type ChatUser, chat, chatUser } from './agent.js';
export type { ChatApproval, ChatDelay, ChatEnding } from './protocol.js';
export type { ChatAccess, ChatRequest } from './server/access.js';
export { type ChatHandlerOptions, chatHandler } from './server/handler.js';
