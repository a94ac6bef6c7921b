// Never run, only checked by `tsc`. The generic types that 86961799 added, which the recording of types cannot compare.
import { createMCPClient } from '@ai-sdk/mcp';
import { openai } from '@ai-sdk/openai';
import { type ChatTransport, convertToModelMessages, embed, streamText, type Tool, type UIMessage } from 'ai';
import { agent, type Flow } from 'muster';
import { durable } from 'muster/ai';
import { type Answering, type ChatTurn, chat, chatHandler } from 'muster/chat';
import { chatTransport, type FollowedChat } from 'muster/chat/browser';

type Message = UIMessage<{ sentAt: number }>;
type Account = { plan: string };

export const useTurn = ({ messages, data }: ChatTurn<Message, Account>): [number | undefined, string] => [
  messages[0]?.metadata?.sentAt,
  data.plan,
];

const answer: Answering<Message, Account> = async ({ messages, ai, data }) =>
  streamText({ model: ai.model(openai('gpt-5')), system: data.plan, messages: await convertToModelMessages(messages) });
const support = chat<Message, Account>('support', answer, { window: 5 });

export const helpdesk = agent('helpdesk', support);
export const route = chatHandler(support, { authorize: () => ({ user: 'ann', data: { plan: 'pro' } }) });

export function useTransport(page: FollowedChat<Message>): ChatTransport<Message> {
  const transport = chatTransport<Message>({ id: page.id });
  transport.follow(page);
  return transport;
}

export const useEmbeddings = async (flow: Flow): Promise<number[]> =>
  (await embed({ model: durable(flow).embeddingModel(openai.embedding('small')), value: 'Hi' })).embedding;

export async function useMcpTools(flow: Flow, url: string): Promise<Tool['description']> {
  const ai = durable(flow);
  const tools = await ai.mcpTools('shop', () => createMCPClient({ transport: { type: 'http', url } }));
  return ai.tools(tools).search?.description;
}

export const usePolicy = (flow: Flow): { refund: 'user-approval' } =>
  durable(flow).toolApproval({ refund: 'user-approval' });
