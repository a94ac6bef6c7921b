// The list of conversations, filtered by tenant, chat and owner.
import type { Conversation } from '../../../integrations/chat/conversations/contract.js';
import { caller } from '../api.js';
import { Ago, Table } from '../components.js';
import { count } from '../format.js';
import { at, go } from '../router.js';
import { chosen } from '../scope/scope.js';
import { type Field, FilterBar } from '../work/filter-bar.js';
import type { Filter } from '../work/filters.js';
import { Results } from '../work/results.js';
import { WorkTabs } from '../work/tabs.js';
import { CONVERSATIONS, titleOf } from './read.js';

const urlOf = (filters: readonly Filter[], cursor?: string): string =>
  at(['conversations'], { ...Object.fromEntries(filters), cursor });

export function Conversations() {
  const chats = caller.value?.scope?.capabilities;
  const fields: readonly Field[] = [
    { name: 'chat', label: 'Chat', options: chats },
    { name: 'owner', label: 'Owner' },
  ];
  const given = { chat: chosen('chat', chats), owner: chosen('owner', undefined) };
  const filters = Object.entries(given).filter((filter): filter is [string, string] => filter[1] !== undefined);
  return (
    <div class="work">
      <h1>Conversations</h1>
      <WorkTabs />
      <FilterBar fields={fields} filters={filters} onChange={(changed) => go(urlOf(changed))} />
      <Results<Conversation>
        path={CONVERSATIONS}
        filters={filters}
        urlOf={(cursor) => urlOf(filters, cursor)}
        none={
          <p>{filters.length === 0 ? 'No conversations yet. Chats store them here.' : 'No conversation matches.'}</p>
        }
      >
        {(items) => (
          <Table
            label="Conversations"
            head={['First message', 'Chat', 'Owner', 'Tenant', ['Length', 'right'], ['Last activity', 'right']]}
          >
            {items.map((conversation) => (
              <Row key={conversation.id} conversation={conversation} />
            ))}
          </Table>
        )}
      </Results>
    </div>
  );
}

function Row({ conversation }: { readonly conversation: Conversation }) {
  const { id, chat, owner, tenant, turns, updated_at: updatedAt } = conversation;
  return (
    <tr>
      <th scope="row" class="name">
        <a href={at(['conversations', id])} title={conversation.title} data-row>
          {titleOf(conversation)}
        </a>
      </th>
      <td>{chat}</td>
      <td>{owner}</td>
      <td>{tenant}</td>
      <td class="right">{count(turns, 'turn')}</td>
      <td class="right soft">
        <Ago at={updatedAt} />
      </td>
    </tr>
  );
}
