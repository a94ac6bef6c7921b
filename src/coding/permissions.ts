// Answers the permission requests of a coding agent.
//
// Invariant: a call that needs a person is allowed only after a person has approved exactly that call, and only once.
import type * as acp from '@agentclientprotocol/sdk';
import type { Context } from '../agent/attempt/context.js';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import type { Environment } from './environment.js';
import type { ProgramOptions } from './options.js';
import type { Call } from './transcript.js';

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

/** The protocol lets a program decide for which calls it asks. Throws `APPROVAL_SKIPPED` after a completed call. */
export function checkWasAsked(options: ProgramOptions, call: Call, environment: Environment): void {
  if (call.wasAsked || options.approve === undefined || call.kind === undefined || !needsPerson(options, call)) return;
  throw new ReferenceFailure('APPROVAL_SKIPPED', {
    why: `The coding agent completed ${quoted(environment.hide(call.title))} (${call.kind}) without asking, although \`approve\` requires a person for it.`,
    effect: 'The call has taken effect. The agent was stopped, and its changes were discarded.',
    next: 'Configure the program to ask for such calls, or change `approve`.',
  });
}

/** Everything that the program has said about the call. */
export function questionOf({ kind, title, input, content, paths }: Call, environment: Environment): string {
  const hasInput = input !== undefined && JSON.stringify(input) !== '{}';
  const call = { kind, title, ...(hasInput ? { input } : { paths, content }) };
  return `Let the coding agent make this call? ${JSON.stringify(environment.hide(call))}`;
}

/** "Always" would also allow later calls, which nobody has seen. */
export function allowing({ options }: acp.RequestPermissionRequest, isGuarded: boolean): acp.RequestPermissionResponse {
  const ofKind = (kind: acp.PermissionOptionKind) => options.find((option) => option.kind === kind);
  const option = ofKind('allow_once') ?? (isGuarded ? undefined : ofKind('allow_always'));
  if (option !== undefined) return { outcome: { outcome: 'selected', optionId: option.optionId } };
  throw new ReferenceFailure('CODER_MISCONFIGURED', {
    why: 'The coding agent asks for a permission that cannot be given for one call only.',
    effect: 'It was not given, and the agent was stopped.',
    next: 'Use another `mode` of the program, or `approve: []` inside a sandbox.',
  });
}
