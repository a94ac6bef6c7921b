// The list of threads, filtered by participant, task, ticket and state.
import type { ThreadRecord, ThreadState } from '../../../modules/collaboration/threads/contract.js';
import { Ago, Command, Table } from '../components.js';
import { address, at, go } from '../router.js';
import { StateCell } from '../work/cells.js';
import { type Field, FilterBar } from '../work/filter-bar.js';
import type { Filter } from '../work/filters.js';
import { Results } from '../work/results.js';
import { shortId } from '../work/rows.js';
import { SessionTabs } from './tabs.js';
import { THREAD_MARKS, THREADS } from './thread.js';

const FIELDS: readonly Field[] = [
  { name: 'agent', label: 'Participant' },
  { name: 'task', label: 'Task id' },
  { name: 'ticket', label: 'Ticket' },
  { name: 'status', label: 'State', options: Object.keys(THREAD_MARKS) as ThreadState[] },
];

const urlOf = (filters: readonly Filter[], cursor?: string): string =>
  at(['threads'], { ...Object.fromEntries(filters), cursor });

export function Threads() {
  const filters = [...address.value.query].filter(([name]) => FIELDS.some((field) => field.name === name));
  return (
    <div class="work">
      <h1>Threads</h1>
      <SessionTabs current="threads" />
      <FilterBar fields={FIELDS} filters={filters} onChange={(changed) => go(urlOf(changed))} />
      <Results<ThreadRecord>
        path={THREADS}
        filters={filters}
        urlOf={(cursor) => urlOf(filters, cursor)}
        none={filters.length === 0 ? <NoThreads /> : <p>No thread matches.</p>}
      >
        {(items) => (
          <Table
            label="Threads"
            wide={[3, 4, 5]}
            head={['Subject', 'State', 'Participants', 'About', ['Messages', 'right'], ['Last activity', 'right']]}
          >
            {items.map((thread) => (
              <Row key={thread.id} thread={thread} />
            ))}
          </Table>
        )}
      </Results>
    </div>
  );
}

const NoThreads = () => (
  <>
    <p>No threads yet. Agents and people exchange messages in threads.</p>
    <Command>{"muster thread open 'Release 42' --with reviewer"}</Command>
  </>
);

const MAX_NAMES = 4;

function Row({ thread }: { readonly thread: ThreadRecord }) {
  const { id, subject, status, participants, task, ticket, sent, opened_at, last_message_at } = thread;
  return (
    <tr>
      <th scope="row" class="name">
        <a href={at(['threads', id])} title={subject} data-row>
          {subject}
        </a>
      </th>
      <StateCell state={[THREAD_MARKS[status], status]} />
      <td>
        {participants.slice(0, MAX_NAMES).join(', ')}
        {participants.length > MAX_NAMES && <span class="soft"> +{participants.length - MAX_NAMES}</span>}
      </td>
      <td class="mono">
        {ticket} {task !== undefined && <a href={at(['runs', task])}>{shortId(task)}</a>}
      </td>
      <td class="right">{sent.toLocaleString('en')}</td>
      <td class="right soft">
        <Ago at={last_message_at ?? opened_at} />
      </td>
    </tr>
  );
}
