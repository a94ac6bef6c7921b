// Operations on sessions: agents investigate together, and people follow them and decide about actions.
import { z } from 'zod';
import { limitKey } from '../../base/names.js';
import { fromCursor, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { toSession, toSummary } from '../../modules/collaboration/sessions/client.js';
import * as contract from '../../modules/collaboration/sessions/contract.js';
import { SessionNotFound } from '../../modules/collaboration/sessions/errors.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const summary = gives('SessionSummary', contract.sessionSummary);
const session = gives('Session', contract.session);
const finding = gives('Finding', contract.finding);
const action = gives('Action', contract.action);
const claimed = gives(
  'ClaimedQuestion',
  contract.claimed.extend({
    granted: z.boolean().meta({
      description: 'true: the caller now holds the claim. false: `by` holds it, or `finding` has the answer.',
    }),
  }),
);

const ofSession = z.strictObject({ session_id: contract.sessionId });
const ofAction = ofSession.extend({ action_id: contract.entryId.meta({ description: 'The number of the action.' }) });
const focus = contract.question.optional().meta({ description: 'What the caller is investigating.' });
const cursor = contract.place.optional().meta({
  description: 'The `next` value of the previous page.',
});
const ROOT = '/api/v1/collaboration/sessions';
/** Errors of everything that changes an open session. */
const CHANGES = ['SESSION_NOT_FOUND', 'SESSION_COMPLETED', 'SESSION_FULL'];

const startSession = operation({
  id: 'startSession',
  path: `PUT ${ROOT}/{session_id}`,
  command: 'session start',
  role: 'agent',
  summary: 'Start a session, in which agents investigate something together',
  description: 'The caller joins it. Repeating the request changes nothing.',
  params: ofSession,
  input: takes(
    'NewSession',
    z.strictObject({
      topic: contract.topic.optional(),
      context: contract.context.optional(),
      focus,
      require_approval: contract.policy.optional(),
      tenant: limitKey.optional().meta({ description: 'The tenant that it belongs to.' }),
    }),
  ),
  output: session,
  answer: 'The session.',
  errors: ['SESSION_EXISTS'],
  run: async ({ client }, { session_id: id, require_approval: requireApproval, ...options }) =>
    (await client.sessions.start(id, { ...options, requireApproval })).read(),
});

export const listSessions = storeQuery({
  id: 'listSessions',
  path: `GET ${ROOT}`,
  command: 'session list',
  role: 'viewer',
  summary: 'Sessions, most recently changed first',
  input: z.strictObject(pageQuery),
  output: page('SessionPage', summary),
  answer: 'A page of sessions.',
  async run({ sessions }, { limit, cursor }) {
    const before = fromCursor('sessions', z.strictObject({ at: z.int(), id: contract.sessionId }), cursor);
    const found = await sessions.list(limit + 1, before);
    const items = found.slice(0, limit);
    const last = items.at(-1);
    const more = found.length > limit && last !== undefined;
    return {
      items: items.map(toSummary),
      ...(more ? { next: toCursor('sessions', { at: last.changedAt, id: last.id }) } : {}),
    };
  },
});

export const showSession = storeQuery({
  id: 'showSession',
  path: `GET ${ROOT}/{session_id}`,
  command: 'session show',
  role: 'viewer',
  summary: 'A session with its context, participants and open questions',
  params: ofSession,
  output: session,
  answer: 'The session.',
  errors: ['SESSION_NOT_FOUND'],
  async run({ sessions }, { session_id: id }) {
    const stored = await sessions.find(id);
    if (stored === undefined) throw SessionNotFound(id);
    return toSession(stored);
  },
});

const joinSession = operation({
  id: 'joinSession',
  path: `POST ${ROOT}/{session_id}/join`,
  command: 'session join',
  role: 'agent',
  summary: 'Join a session',
  params: ofSession,
  input: takes('Joining', z.strictObject({ focus })),
  output: session,
  answer: 'The session.',
  errors: CHANGES,
  run: async ({ client }, { session_id: id, focus }) => (await client.sessions.join(id, { focus })).read(),
});

const updateContext = operation({
  id: 'updateSessionContext',
  path: `PUT ${ROOT}/{session_id}/context`,
  command: 'session update',
  role: 'agent',
  summary: 'Replace the context of a session',
  description: 'Fails if the context has changed since the given version. Read it again and repeat the change.',
  params: ofSession,
  input: takes(
    'NewContext',
    z.strictObject({
      version: z.int().min(1).meta({ description: 'The version that the caller has read.' }),
      context: contract.context,
    }),
  ),
  output: gives('ContextVersion', z.strictObject({ version: z.int() })),
  answer: 'The new version.',
  errors: [...CHANGES, 'SESSION_CHANGED'],
  run: async ({ client }, { session_id: id, version, context }) => ({
    version: await client.sessions.at(id).replace(version, context),
  }),
});

const claimQuestion = operation({
  id: 'claimQuestion',
  path: `POST ${ROOT}/{session_id}/questions`,
  command: 'session claim',
  role: 'agent',
  summary: 'Claim a question before asking it, so that it is not asked twice',
  description: 'The claim ends when it expires or the agent leaves.',
  params: ofSession,
  input: takes('Question', z.strictObject({ question: contract.question, seconds: contract.claimSeconds })),
  output: claimed,
  answer: 'Whether the caller has the claim; otherwise the claim holder, or the answer.',
  errors: CHANGES,
  run: ({ client }, { session_id: id, question, seconds }) => client.sessions.at(id).ask(question, seconds * 1000),
});

const releaseQuestion = operation({
  id: 'releaseQuestion',
  path: `POST ${ROOT}/{session_id}/questions/release`,
  command: 'session release',
  role: 'agent',
  summary: 'Release a claimed question, so that others may ask it',
  params: ofSession,
  input: takes('ReleasedQuestion', z.strictObject({ question: contract.question })),
  output: gives('Released', z.strictObject({ released: z.boolean() })),
  answer: 'false: the caller had not claimed it, or it has an answer.',
  errors: CHANGES,
  run: async ({ client }, { session_id: id, question }) => ({
    released: await client.sessions.at(id).release(question),
  }),
});

const reported = gives('ReportedFinding', z.strictObject({ id: contract.entryId }));

const postFinding = operation({
  id: 'postFinding',
  path: `POST ${ROOT}/{session_id}/findings`,
  command: 'session post',
  role: 'agent',
  summary: 'Report a finding',
  description: 'A duplicate finding is stored once.',
  params: ofSession,
  input: takes('NewFinding', contract.newFinding),
  output: reported,
  answer: 'The id of the finding.',
  errors: CHANGES,
  run: async ({ client }, { session_id: id, ...found }) => ({ id: await client.sessions.at(id).post(found) }),
});

export const listFindings = storeQuery({
  id: 'listFindings',
  path: `GET ${ROOT}/{session_id}/findings`,
  command: 'session findings',
  role: 'viewer',
  summary: 'Findings of a session, oldest first',
  description: '`next` is always set: use it as the cursor to read what is reported later.',
  params: ofSession,
  input: z.strictObject({ limit: contract.findingQuery.shape.limit, cursor, category: contract.category.optional() }),
  output: page('FindingPage', finding),
  answer: 'A page of findings.',
  errors: ['SESSION_NOT_FOUND'],
  async run({ sessions }, { session_id: id, limit, cursor = '0', category }) {
    const items = await sessions.findings(id, { after: Number(cursor), limit, category });
    if (items === undefined) throw SessionNotFound(id);
    return { items, next: items.at(-1)?.id ?? cursor };
  },
});

const validateHypothesis = operation({
  id: 'validateHypothesis',
  path: `POST ${ROOT}/{session_id}/findings/{finding_id}/validate`,
  command: 'session validate',
  role: 'agent',
  summary: 'Validate or refute a hypothesis, with evidence',
  description: 'It is stored as a conclusion, and the hypothesis becomes `validated` or `refuted`.',
  params: ofSession.extend({ finding_id: contract.entryId.meta({ description: 'The id of the hypothesis.' }) }),
  input: takes('HypothesisTest', contract.newTest),
  output: reported,
  answer: 'The id of the conclusion.',
  errors: [...CHANGES, 'FINDING_NOT_FOUND'],
  run: async ({ client }, { session_id: id, finding_id: hypothesis, ...test }) => ({
    id: await client.sessions.at(id).validate(hypothesis, test),
  }),
});

const proposeAction = operation({
  id: 'proposeAction',
  path: `POST ${ROOT}/{session_id}/actions`,
  command: 'session propose',
  role: 'agent',
  summary: 'Propose an action',
  description:
    'It may be carried out once its status is `approved`. The session decides whether that needs a person. Repeating the request returns the same action with its current status, until it was carried out.',
  params: ofSession,
  input: takes('NewAction', contract.newAction),
  output: action,
  answer: 'The action.',
  errors: CHANGES,
  run: ({ client }, { session_id: id, ...proposed }) => client.sessions.at(id).propose(proposed),
});

const listActions = storeQuery({
  id: 'listActions',
  path: `GET ${ROOT}/{session_id}/actions`,
  command: 'session actions',
  role: 'viewer',
  summary: 'Actions of a session, in the order in which they were proposed',
  description: '`next` is always set: use it as the cursor to read what is proposed later.',
  params: ofSession,
  input: z.strictObject({ limit: contract.actionQuery.shape.limit, cursor }),
  output: page('ActionPage', action),
  answer: 'A page of actions.',
  errors: ['SESSION_NOT_FOUND'],
  async run({ sessions }, { session_id: id, limit, cursor = '0' }) {
    const items = await sessions.actions(id, { after: Number(cursor), limit });
    if (items === undefined) throw SessionNotFound(id);
    return { items, next: items.at(-1)?.id ?? cursor };
  },
});

const decided = (verb: string, { session_id, action_id }: z.output<typeof ofAction>, reason?: string): Change => ({
  action: `session.${verb}`,
  object: `${session_id}/${action_id}`,
  reason,
  isDecision: true,
});

const approveAction = operation({
  id: 'approveAction',
  path: `POST ${ROOT}/{session_id}/actions/{action_id}/approve`,
  command: 'session approve',
  role: 'operator',
  summary: 'Approve a proposed action',
  params: ofAction,
  input: z.strictObject({ note: contract.reason.optional().meta({ description: 'A comment for the journal.' }) }),
  output: action,
  answer: 'The action.',
  errors: ['SESSION_NOT_FOUND', 'ACTION_NOT_FOUND', 'ACTION_DECIDED'],
  changes: (given) => decided('approve', given, given.note),
  run: ({ client, actor: by, label: byLabel }, { session_id: id, action_id: number, note }) =>
    client.sessions.at(id).approve(number, { note, by, byLabel }),
});

const rejectAction = operation({
  id: 'rejectAction',
  path: `POST ${ROOT}/{session_id}/actions/{action_id}/reject`,
  command: 'session reject',
  role: 'operator',
  summary: 'Reject a proposed action; it may not be carried out',
  params: ofAction,
  input: takes('Rejection', z.strictObject({ reason: contract.reason })),
  output: action,
  answer: 'The action.',
  errors: ['SESSION_NOT_FOUND', 'ACTION_NOT_FOUND', 'ACTION_DECIDED'],
  changes: (given) => decided('reject', given, given.reason),
  run: ({ client, actor: by, label: byLabel }, { session_id: id, action_id: number, reason }) =>
    client.sessions.at(id).reject(number, reason, { by, byLabel }),
});

const finishAction = operation({
  id: 'finishAction',
  path: `POST ${ROOT}/{session_id}/actions/{action_id}/finish`,
  command: 'session finish',
  role: 'agent',
  summary: 'Report that an approved action was carried out, or has failed',
  params: ofAction,
  input: takes('ActionEnd', contract.actionEnd),
  output: action,
  answer: 'The action.',
  errors: ['SESSION_NOT_FOUND', 'ACTION_NOT_FOUND', 'ACTION_DECIDED'],
  async owners({ sessions }, { session_id: id }) {
    const stored = await sessions.find(id);
    return stored && { agents: stored.participants.map(({ name }) => name), are: 'the participants of the session' };
  },
  run: ({ client }, { session_id: id, action_id: number, ...end }) => client.sessions.at(id).finish(number, end),
});

const completeSession = operation({
  id: 'completeSession',
  path: `POST ${ROOT}/{session_id}/complete`,
  command: 'session complete',
  role: 'agent',
  summary: 'Complete a session with its outcome',
  params: ofSession,
  input: takes('SessionEnd', contract.completion),
  answer: 'The session is completed.',
  errors: ['SESSION_NOT_FOUND', 'SESSION_COMPLETED', 'FINDING_NOT_FOUND'],
  async owners({ sessions }, { session_id: id }) {
    const stored = await sessions.find(id);
    return stored && { agents: [stored.startedBy], are: 'the agent that started the session' };
  },
  run: ({ client }, { session_id: id, ...end }) => client.sessions.at(id).complete(end),
});

export const operations = [
  startSession,
  listSessions,
  showSession,
  joinSession,
  updateContext,
  completeSession,
  claimQuestion,
  releaseQuestion,
  postFinding,
  listFindings,
  validateHypothesis,
  proposeAction,
  listActions,
  approveAction,
  rejectAction,
  finishAction,
];
