// Visits the conversations of a tenant's chats.
import type { Conversation } from '../../../../integrations/chat/conversations/contract.js';
import { turnPages } from '../../../../integrations/chat/conversations/records.js';
import type { ConversationStore } from '../../../../integrations/chat/conversations/store.js';
import type { TenantVisit } from './visit.js';

const PAGE = 500;

export async function visitChats({ instance, tenant, found }: TenantVisit): Promise<void> {
  const { conversations } = instance.ports;
  for (const id of await idsOf(conversations, tenant))
    await found('conversations', {
      count: 1,
      async *lines() {
        const conversation = await conversations.find(id);
        if (conversation === undefined) return;
        yield { kind: 'conversation', conversation };
        for await (const turns of turnPages(conversations, conversation))
          for (const turn of turns) yield { kind: 'turn', conversation: id, turn };
      },
      erase: () => conversations.delete(id),
    });
}

/** A conversation that changes moves to the start of the list, so the start is read again until it has nothing new. */
async function idsOf(store: ConversationStore, tenant: string): Promise<Set<string>> {
  const ids = new Set<string>();
  for (let since = '', size = -1; ids.size > size;) {
    size = ids.size;
    let newest: string | undefined;
    for await (const { id, updated_at } of listed(store, tenant)) {
      if (updated_at < since) break;
      newest ??= updated_at;
      ids.add(id);
    }
    since = newest ?? since;
  }
  return ids;
}

async function* listed(store: ConversationStore, tenant: string): AsyncGenerator<Conversation> {
  let cursor: string | undefined;
  do {
    const page = await store.list({ tenant, cursor, limit: PAGE });
    yield* page.items;
    cursor = page.next;
  } while (cursor !== undefined);
}
