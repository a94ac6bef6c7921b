// Answers the permission requests of a coding agent.
//
// Invariant: a call that needs a person is allowed only after a person has approved exactly that call, and only once.
import type * as acp from '@agentclientprotocol/sdk';
import { canonical } from '../../base/json/digest.js';
import type { Context } from '../../core/adapter/index.js';
import { MAX_QUESTION } from '../../core/tasks/rules/approvals.js';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import type { Call } from './calls.js';
import type { Environment } from './environment.js';
import type { ProgramOptions } from './options.js';

/** An approval step. */
export interface Ask {
  readonly key: string;
  readonly question: string;
  /** The id of the call in the stream. */
  readonly call: string;
}

export const CANCELLED: acp.RequestPermissionResponse = { outcome: { outcome: 'cancelled' } };

export const decisionOf = (context: Context, { key, question }: Ask) => context.decision(key, { question });

/** A call of an unknown kind may be of any kind. */
export function needsPerson({ approve }: ProgramOptions, { kind, title, input }: Call): boolean {
  if (typeof approve === 'function') return approve({ kind, title, input }) !== false;
  return approve === undefined || (kind === undefined ? approve.length > 0 : approve.includes(kind));
}

/** The protocol lets a program decide for which calls it asks, so Muster can only check that afterwards. */
export const shouldHaveAsked = (options: ProgramOptions, call: Call): boolean =>
  options.approve !== undefined && call.kind !== undefined && needsPerson(options, call);

export function approvalSkipped(call: Call, environment: Environment): ReferenceFailure {
  return new ReferenceFailure('APPROVAL_SKIPPED', {
    why: `The coding agent completed ${quoted(environment.hide(call.title))} (${call.kind}) without asking, although \`approve\` requires a person for it.`,
    effect: 'The call has taken effect. The agent was stopped, and its changes were discarded.',
    next: 'Configure the program to ask for such calls, or change `approve`.',
  });
}

/** Everything that the program has said about the call. Throws if that is nothing, or too much to show. */
export function questionOf(
  { kind, title, input, content, paths }: Call,
  request: string,
  environment: Environment,
): string {
  const details = {
    title: Object.values(Object(input)).includes(title) ? undefined : title || undefined,
    // With sorted fields, so that the same call in a later turn gives the same question.
    input: input === undefined ? undefined : JSON.parse(canonical(input)),
    content: content.length === 0 ? undefined : JSON.parse(canonical(content)),
    paths: input !== undefined || paths.length === 0 ? undefined : paths,
  };
  const call = { kind, ...details, request };
  const question = `Let the coding agent make this call? ${JSON.stringify(environment.hide(call))}`;
  if (Object.values(details).every((each) => each === undefined)) throw notAskable('that it does not describe');
  if (question.length > MAX_QUESTION) throw notAskable(`of the kind ${kind} with more than ${MAX_QUESTION} characters`);
  return question;
}

/** "Always" would also allow later calls, which nobody has seen. */
export function allowing({ options }: acp.RequestPermissionRequest, isGuarded: boolean): acp.RequestPermissionResponse {
  const ofKind = (kind: acp.PermissionOptionKind) => options.find((option) => option.kind === kind);
  const option = ofKind('allow_once') ?? (isGuarded ? undefined : ofKind('allow_always'));
  if (option !== undefined) return { outcome: { outcome: 'selected', optionId: option.optionId } };
  throw notAskable('that cannot be allowed for one call only');
}

function notAskable(what: string): ReferenceFailure {
  return new ReferenceFailure('CODER_MISCONFIGURED', {
    why: `The coding agent asks for a permission ${what}, so a person cannot decide on it.`,
    effect: 'It was not given, and the agent was stopped.',
    next: 'Use another `mode` of the program, or change `approve`.',
  });
}
