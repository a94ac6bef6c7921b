// `muster session list|show|findings`: shows shared investigations.

import { redactPayload } from '../../../../base/telemetry/redact.js';
import type { Action, Claimed, Finding, SessionRecord } from '../../../../modules/collaboration/sessions/contract.js';
import { listFindings, listSessions, showSession } from '../../../operations/sessions.js';
import { paint, pairs, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

/** How many of the latest findings and actions `muster session show` prints. */
const MAX_SHOWN = 10;

export const sessionList = performs(listSessions, ({ output, answer: page }) => {
  output.redactedResult(page, ({ items }) =>
    items.length === 0
      ? "No sessions; 'muster session start' starts one."
      : table(
          ['session', 'state', 'findings', 'actions', 'changed', 'topic'],
          items.map(({ id, state, findings, actions, changed_at, topic }) => [
            id,
            painted(state),
            String(findings),
            String(actions),
            changed_at,
            topic,
          ]),
        ),
  );
  if (page.next !== undefined && !output.json) output.note(`There are more: --cursor ${page.next}`);
});

export const sessionShow = performs(
  showSession,
  async ({ output, answer: session, given: { session_id: id }, stores }) => {
    const last = (count: number) => ({ after: Math.max(0, count - MAX_SHOWN), limit: MAX_SHOWN });
    const findings = (await stores.sessions.findings(id, last(session.findings))) ?? [];
    const actions = (await stores.sessions.actions(id, last(session.actions))) ?? [];
    const latest = redactPayload({ findings, actions }) as { findings: Finding[]; actions: Action[] };
    output.redactedResult(session, (shown) => [
      ...factsOf(shown),
      ...findingLines(latest.findings),
      ...actionLines(id, latest.actions),
    ]);
  },
);

export const sessionFindings = performs(listFindings, ({ output, answer: page, given }) => {
  output.redactedResult(page, ({ items }) => (items.length === 0 ? 'No findings.' : findingLines(items)));
  if (page.items.length === given.limit && !output.json) output.note(`There may be more: --cursor ${page.next}`);
});

function factsOf(session: SessionRecord): readonly string[] {
  const { participants, questions, context, outcome, findings } = session;
  return pairs([
    ['session', paint.bold(session.id)],
    ['topic', session.topic],
    ['state', painted(session.state)],
    ['outcome', outcome],
    ['started', `${session.started_at} by ${session.started_by}`],
    ['completed', session.completed_at && `${session.completed_at} by ${session.completed_by}`],
    ['context', Object.keys(context).length === 0 ? undefined : JSON.stringify(context)],
    [
      'participants',
      participants.map(({ name, focus }) => (focus === undefined ? name : `${name} (${focus})`)).join(', '),
    ],
    ['open questions', questions.length === 0 ? undefined : questions.map(asked).join(', ')],
    ['findings', findings === 0 ? '0' : `${findings}, with a confidence of ${session.confidence.toFixed(2)}`],
  ]);
}

const asked = ({ question, by }: Claimed): string => `${question} (${by})`;
const painted = (state: SessionRecord['state']): string => (state === 'open' ? paint.cyan(state) : paint.green(state));

function findingLines(findings: readonly Finding[]): readonly string[] {
  if (findings.length === 0) return [];
  return table(
    ['finding', 'category', 'by', 'confidence', 'evidence', 'content'],
    findings.map(({ id, category, by, confidence, evidence, content, status, tests, holds }) => [
      id,
      status === undefined || status === 'proposed' ? category : `${category}, ${status}`,
      by,
      String(confidence ?? '-'),
      String(evidence.length),
      tests === undefined ? content : `${holds ? 'confirms' : 'refutes'} ${tests}: ${content}`,
    ]),
  );
}

function actionLines(id: string, actions: readonly Action[]): readonly string[] {
  if (actions.length === 0) return [];
  const waiting = actions.find(({ status }) => status === 'proposed');
  return [
    ...table(
      ['action', 'status', 'by', 'type', 'target', 'parameters'],
      actions.map(({ id: number, status, by, type, target, parameters }) => [
        number,
        status === 'proposed' ? paint.yellow(status) : status,
        by,
        type,
        target,
        JSON.stringify(parameters),
      ]),
    ),
    ...(waiting === undefined ? [] : [`To approve it: muster session approve ${id} ${waiting.id}`]),
  ];
}
