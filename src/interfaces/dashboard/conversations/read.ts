// Reads a page of a conversation, with the executions of its turns.
import type { Conversation, Transcript } from '../../../integrations/chat/conversations/contract.js';
import type { ListedExecution } from '../../../modules/views/search/contract.js';
import { get } from '../api.js';
import type { Page } from '../types.js';

export const CONVERSATIONS = '/api/v1/conversations';
/** A turn is stored before its task is submitted, and the clocks of their stores may differ. */
const SLACK_MS = 10 * 60_000;

export interface Shown extends Transcript {
  /** By task. A conversation may outlive them. */
  readonly executions: ReadonlyMap<string, ListedExecution>;
  /** No other execution of these turns is stored. */
  readonly hasAllExecutions: boolean;
}

export const pathOf = (id: string, query: Readonly<Record<string, string>>): string =>
  `${CONVERSATIONS}/${encodeURIComponent(id)}?${new URLSearchParams(query)}`;

/** A first message may have only files. */
export const titleOf = ({ title }: Conversation): string => title.trim() || 'Untitled';

export async function readConversation(path: string): Promise<Shown> {
  const transcript = await get<Transcript>(path);
  const { id, tenant, items } = transcript;
  if (items.length === 0) return { ...transcript, executions: new Map(), hasAllExecutions: true };
  const query = new URLSearchParams({
    label: `conversation=${id}`,
    since: new Date(Date.parse(items[0]!.at) - SLACK_MS).toISOString(),
    until: new Date(Date.parse(items.at(-1)!.at) + SLACK_MS).toISOString(),
    limit: '200',
    ...(tenant !== undefined && { tenant }),
  });
  const { items: found, next } = await get<Page<ListedExecution>>(`/api/v1/executions?${query}`);
  return {
    ...transcript,
    executions: new Map(found.map((execution) => [execution.id, execution])),
    hasAllExecutions: next === undefined,
  };
}
