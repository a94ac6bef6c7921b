// The history of decisions, newest first.
import type { PastDecision } from '../../../modules/views/approvals/contract.js';
import { Ago, Command, Mark, PageCount, WithData } from '../components.js';
import { OUTCOME_MARKS } from '../format.js';
import { useLoad } from '../load.js';
import { address, at } from '../router.js';
import { listUrl } from '../scope/scope.js';
import type { Page } from '../types.js';

export function History({ children: tabs }: { readonly children: preact.ComponentChild }) {
  const cursor = address.value.query.get('cursor');
  const page = useLoad<Page<PastDecision>>(
    listUrl('/api/v1/approvals/decisions', { limit: 50, cursor: cursor || undefined }),
  );
  return (
    <>
      <h1>
        Past decisions
        <PageCount of={page.data} />
      </h1>
      <p class="soft notice">Made by people, programs and rules, and requests that expired.</p>
      {tabs}
      <WithData of={page}>
        {({ items, next }) => (
          <>
            {items.length === 0 && <p>{next === undefined ? 'No decisions.' : 'No recent decisions.'}</p>}
            <ul class="decisions" aria-label="Decisions">
              {items.map((decision) => (
                <Decision key={decision.id} {...decision} />
              ))}
            </ul>
            {next !== undefined && (
              <p class="actions left">
                <a href={at(['approvals'], { history: '', cursor: next })}>Earlier decisions</a>
              </p>
            )}
          </>
        )}
      </WithData>
      <Command>muster approvals --history</Command>
    </>
  );
}

function Decision(decision: PastDecision) {
  const {
    at: time,
    outcome,
    by,
    by_label: label = by,
    name,
    task,
    session = '',
    key,
    question = key,
    comment,
    data,
    rejected,
    unchecked,
  } = decision;
  return (
    <li>
      <Mark kind={unchecked ? 'wait' : OUTCOME_MARKS[outcome]} />
      <span>
        {outcome !== 'expired' && <span title={by}>{label} </span>}
        {
          {
            approved: unchecked ? 'answered' : 'approved',
            refused: 'refused',
            rejected: 'answered',
            expired: 'The request expired in',
          }[outcome]
        }{' '}
        <a href={at(task === undefined ? ['sessions', session] : ['runs', task])} data-row>
          <b>{name}</b>
        </a>
      </span>
      <span class="soft">
        <Ago at={time} />
      </span>
      {question !== undefined && <span class="soft gist">{question}</span>}
      {comment !== undefined && <q>{comment}</q>}
      {data !== undefined && <code>As entered: {JSON.stringify(data)}</code>}
      {unchecked && <span class="soft gist">No agent has checked this answer.</span>}
      {rejected !== undefined && <span class="field-problem">Not accepted: {rejected}</span>}
    </li>
  );
}
