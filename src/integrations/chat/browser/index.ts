// `muster/chat/browser`: the transport for the AI SDK's useChat. It imports nothing from Node. See docs/guides/chat.md.
export type { ChatApproval, ChatDelay, ChatEnding } from '../protocol.js';
export type { FollowedChat } from './page.js';
export { ChatError } from './route.js';
export { type ChatTransportOptions, type ConversationTransport, chatTransport } from './transport.js';
