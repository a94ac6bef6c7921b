// Shared investigations, with their findings, proposed actions and questions, and votes.

import type { Vote } from '../../core/ports/votes/contract.js';
import type {
  Finding,
  Action as Proposed,
  SessionRecord,
  SessionSummary,
} from '../../modules/collaboration/sessions/contract.js';
import { hasRole } from './api.js';
import { requestOfAction } from './approvals/answer.js';
import { ApprovalForms } from './approvals/form.js';
import {
  Action,
  Ago,
  ask,
  Code,
  Command,
  Count,
  formatTime,
  Mark,
  post,
  Status,
  Table,
  WithData,
} from './components.js';
import { count, type Mark as MarkKind } from './format.js';
import { useLoad } from './load.js';
import { address, at } from './router.js';
import { SessionTabs } from './threads/tabs.js';
import type { Page } from './types.js';

const API = '/api/v1/collaboration';

const MAX_VOTES = 50;
/** A session shows its votes among this many of the latest. */
const SEARCHED_VOTES = 200;

export function Sessions() {
  const [, id] = address.value.path;
  return id === undefined ? <AllSessions /> : <Session id={id} />;
}

function AllSessions() {
  const sessions = useLoad<Page<SessionSummary>>(`${API}/sessions?limit=100`);
  const votes = useLoad<Page<Vote>>(`${API}/votes?limit=${MAX_VOTES}`);
  return (
    <>
      <h1>Sessions</h1>
      <SessionTabs current="sessions" page={sessions.data} />
      <p class="soft">Agents and people share findings and make decisions in sessions.</p>
      <WithData of={sessions}>
        {({ items }) =>
          items.length === 0 ? (
            <>
              <p>No sessions yet. Start one:</p>
              <Command>{"muster session start checkout-errors --topic 'Why do payments fail?'"}</Command>
            </>
          ) : (
            <Table
              label="Sessions"
              wide={[2, 5]}
              head={['Session', 'Topic', 'State', ['Findings', 'right'], ['Actions', 'right'], ['Changed', 'right']]}
            >
              {items.map(({ id, topic, state, findings, actions, changed_at: changed }) => (
                <tr key={id}>
                  <th scope="row">
                    <a href={at(['sessions', id])} data-row>
                      {id}
                    </a>
                  </th>
                  <td>{topic}</td>
                  <td>
                    <Status state={[state === 'open' ? 'run' : 'done', state]} />
                  </td>
                  <td class="right">{findings}</td>
                  <td class="right">{actions}</td>
                  <td class="right soft">
                    <Ago at={changed} />
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </WithData>
      <WithData of={votes}>{({ items }) => items.length > 0 && <Votes items={items} />}</WithData>
    </>
  );
}

const Votes = ({ items }: { readonly items: readonly Vote[] }) => (
  <section>
    <h2>
      Votes
      <Count of={items.length} isMore={items.length === MAX_VOTES} />
    </h2>
    <Table label="Votes" wide={[3, 4]} head={['Question', 'State', 'Opened by', 'Opened']}>
      {items.map(({ id, question, decision, opened_by: by, opened_at: opened }) => (
        <tr key={id}>
          <th scope="row">
            <a href={at(['votes', id])} data-row>
              {question}
            </a>
          </th>
          <td>
            <Status state={[markOfVote(decision), decision ?? 'open']} />
          </td>
          <td>{by}</td>
          <td>
            <Ago at={opened} />
          </td>
        </tr>
      ))}
    </Table>
  </section>
);

const markOfVote = (decision: Vote['decision']): MarkKind =>
  decision === undefined ? 'ask' : decision === 'approved' ? 'done' : 'off';

const FINDING_MARKS: Readonly<Record<string, MarkKind>> = { validated: 'done', refuted: 'dead', proposed: 'wait' };
const ACTION_MARKS: Readonly<Record<Proposed['status'], MarkKind>> = {
  proposed: 'ask',
  approved: 'run',
  rejected: 'off',
  completed: 'done',
  failed: 'dead',
};

const MAX_SHOWN = 100;

const FirstOf = ({ shown, total }: { readonly shown: number; readonly total: number }) =>
  shown === MAX_SHOWN && total > shown ? (
    <p class="soft">
      The first {shown} of {total.toLocaleString('en')} are shown.
    </p>
  ) : null;

function Session({ id }: { readonly id: string }) {
  const path = `${API}/sessions/${encodeURIComponent(id)}`;
  const session = useLoad<SessionRecord>(path);
  const findings = useLoad<Page<Finding>>(`${path}/findings?limit=${MAX_SHOWN}`);
  const actions = useLoad<Page<Proposed>>(`${path}/actions?limit=${MAX_SHOWN}`);
  const votes =
    useLoad<Page<Vote>>(`${API}/votes?limit=${SEARCHED_VOTES}`).data?.items.filter((vote) => vote.session === id) ?? [];
  return (
    <WithData of={session} title={id}>
      {(found) => (
        <>
          <h1>{found.topic === '' ? id : found.topic}</h1>
          <p class="soft">
            {count(found.findings, 'finding')} from {count(found.participants.length, 'participant')}
            {found.findings > 0 && `, with a confidence of ${Math.round(found.confidence * 100)} %`}. Started{' '}
            <Ago at={found.started_at} /> by {found.started_by}.
          </p>
          {found.outcome !== undefined && (
            <p class="why">
              <Mark kind="done" /> {found.outcome} <span class="soft">{found.completed_by}</span>
            </p>
          )}
          <div class="split">
            <div>
              <WithData of={actions}>
                {({ items }) => (
                  <>
                    <Actions of={items} session={id} reload={actions.reload} />
                    <FirstOf shown={items.length} total={found.actions} />
                  </>
                )}
              </WithData>
              <h2>Findings</h2>
              <WithData of={findings}>
                {({ items }) => (
                  <>
                    {items.length === 0 ? (
                      <p class="soft">No findings yet.</p>
                    ) : (
                      <ul class="rows">
                        {items.map((finding) => (
                          <FindingRow key={finding.id} finding={finding} />
                        ))}
                      </ul>
                    )}
                    <FirstOf shown={items.length} total={found.findings} />
                  </>
                )}
              </WithData>
              {votes.length > 0 && <Votes items={votes} />}
            </div>
            <aside class="panel" aria-label="About this session">
              <h2>Participants</h2>
              <ul class="plain">
                {found.participants.map(({ name, focus }) => (
                  <li key={name}>
                    {name} <span class="soft">{focus}</span>
                  </li>
                ))}
              </ul>
              {found.questions.length > 0 && (
                <>
                  <h2>Open questions</h2>
                  <ul class="plain">
                    {found.questions.map(({ question, by }) => (
                      <li key={question}>
                        {question} <span class="soft">{by}</span>
                      </li>
                    ))}
                  </ul>
                </>
              )}
              <Code label={`Context, version ${found.version}`}>{JSON.stringify(found.context, null, 2)}</Code>
              <Command>{`muster session show ${id}`}</Command>
            </aside>
          </div>
        </>
      )}
    </WithData>
  );
}

const FindingRow = ({
  finding: { category, status, content, by, at: when, confidence, evidence },
}: {
  readonly finding: Finding;
}) => (
  <li class="need">
    <Mark kind={FINDING_MARKS[status ?? ''] ?? (category === 'conclusion' ? 'done' : 'wait')} />
    <div>
      <p class="lines">{content}</p>
      <p class="soft">
        {status ?? ''} {category} by {by}, <Ago at={when} />
        {confidence !== undefined && `, ${Math.round(confidence * 100)} % confidence`}
      </p>
      {evidence.length > 0 && (
        <details>
          <summary>{count(evidence.length, 'piece of evidence', 'pieces of evidence')}</summary>
          <pre>{JSON.stringify(evidence, null, 2)}</pre>
        </details>
      )}
    </div>
  </li>
);

interface ActionsProps {
  readonly of: readonly Proposed[];
  readonly session: string;
  readonly reload: () => void;
}

function Actions({ of, session, reload }: ActionsProps) {
  if (of.length === 0) return null;
  const requests = of.flatMap((action) => (action.status === 'proposed' ? requestOfAction(session, action) : []));
  return (
    <>
      <h2>Actions</h2>
      <ApprovalForms requests={requests} onDecided={reload} />
      <ul class="rows">
        {of
          .filter(({ status }) => status !== 'proposed')
          .map(({ id, type, target, by, status, reason, decided_by: decidedBy, error, parameters }) => (
            <li key={id} class="need">
              <Mark kind={ACTION_MARKS[status]} />
              <div>
                <p>
                  {type} {target}
                </p>
                <p class="soft">
                  {status}, proposed by {by}
                  {decidedBy !== undefined && `, decided by ${decidedBy}`} {reason ?? error}
                </p>
                {Object.keys(parameters).length > 0 && <pre>{JSON.stringify(parameters, null, 2)}</pre>}
              </div>
            </li>
          ))}
      </ul>
    </>
  );
}

export function VoteScreen() {
  const id = address.value.path[1] ?? '';
  const path = `${API}/votes/${encodeURIComponent(id)}`;
  const vote = useLoad<Vote>(path);
  const due = useLoad<Page<Vote>>(hasRole('agent') ? `${API}/waiting-votes` : undefined);
  const cast = (choice: string) => async () => {
    const reason = await ask(`Reason for voting ${choice}`);
    if (reason === undefined) return;
    await post(`${path}/ballots`, { text: `Your ballot was recorded: ${choice}.` }, { choice, reason });
    due.reload();
    vote.reload();
  };
  return (
    <WithData of={vote} title="Vote">
      {({
        question,
        quorum,
        threshold,
        voters,
        opened_by: by,
        opened_at: opened,
        closes_at: closes,
        session,
        decision,
        ballots = [],
        silent,
      }) => (
        <>
          <h1>{question}</h1>
          <p class="soft">
            Asked by {by}, <Ago at={opened} />. Needs{' '}
            {quorum === 'threshold' ? `${((threshold ?? 0) * 100).toLocaleString('en')} % yes` : quorum} of{' '}
            {count(voters.length, 'voter')}: {voters.join(', ')}.
            {decision === undefined && ` Closes on ${formatTime(closes)}.`}{' '}
            {session !== undefined && <a href={at(['sessions', session])}>Session {session}</a>}
          </p>
          <p class="why">
            <Mark kind={markOfVote(decision)} /> {decision ?? 'The ballots are hidden until the vote closes.'}
          </p>
          {decision === undefined ? (
            due.data?.items.some((each) => each.id === id) && (
              <p class="actions left">
                <Action label="Yes…" needs="agent" run={cast('yes')} />
                <Action label="No…" needs="agent" run={cast('no')} />
                <Action label="Abstain…" needs="agent" run={cast('abstain')} />
              </p>
            )
          ) : (
            <Table label="Ballots" head={['Voter', 'Choice', 'Reason', 'When']}>
              {ballots.map(({ voter, choice, reason, at: when }) => (
                <tr key={voter}>
                  <th scope="row">{voter}</th>
                  <td>{choice}</td>
                  <td>{reason}</td>
                  <td>
                    <Ago at={when} />
                  </td>
                </tr>
              ))}
            </Table>
          )}
          {silent !== undefined && silent > 0 && <p class="soft">{count(silent, 'voter')} did not vote.</p>}
        </>
      )}
    </WithData>
  );
}
