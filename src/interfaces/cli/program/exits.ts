// The exit codes, and their mapping from errors. The table in docs/reference/cli.md is generated from this file.

import { errorTable } from '../../../app/catalog.js';
import { type ErrorExit, type ErrorTraits, MusterError } from '../../../base/errors/muster-error.js';

export const EXITS = {
  ok: { code: 0, meaning: 'Success. `doctor`: no warnings. `audit`: no drift.' },
  failed: {
    code: 1,
    meaning:
      'The work failed: the task is dead or cancelled, the run failed, or the agent replied with an error. `dlq import`: lines were skipped. `task cancel`, `task move` and `task run-now` with filters: some tasks could not be reached. `tenant export` and `tenant erase`: some data could not be reached. `doctor`: there are warnings. `audit`: there was drift, repaired or not. `health`: the process is unhealthy or does not respond. `task try`: the code failed, or keeps waiting. `workflow check`: the code is not safe to deploy. `workflow rehearse`: a threshold failed, or nothing could be rehearsed.',
  },
  usage: { code: 2, meaning: 'Invalid usage, input or settings. Nothing was done.' },
  notFound: {
    code: 3,
    meaning:
      'The task, run, dead letter, agent, schedule, limit, lock, vote, thread or message does not exist, or no agent can take the request.',
  },
  unreachable: {
    code: 4,
    meaning:
      'RabbitMQ, Redis or the token issuer is unreachable, or the request was rejected by authentication, authorization or rate limiting.',
  },
  conflict: {
    code: 5,
    meaning:
      'A conflict with the current state: the idempotency key was already used, or the task has already finished.',
  },
  timeout: { code: 6, meaning: 'Timed out. Submitted tasks continue.' },
  interrupted: { code: 130, meaning: 'Interrupted (Ctrl-C).' },
} as const satisfies Readonly<Record<ErrorExit | 'ok' | 'interrupted', { code: number; meaning: string }>>;

/** The exit for each HTTP status, for errors that do not declare one. */
const EXIT_OF_STATUS: Readonly<Record<number, ErrorExit>> = {
  400: 'usage',
  401: 'unreachable',
  403: 'unreachable',
  404: 'notFound',
  405: 'usage',
  408: 'unreachable',
  409: 'conflict',
  413: 'usage',
  415: 'usage',
  422: 'usage',
  426: 'usage',
  429: 'unreachable',
  431: 'usage',
  501: 'usage',
  503: 'unreachable',
  504: 'timeout',
};

export function exitNameOf({ status, exit }: ErrorTraits): ErrorExit {
  return exit ?? EXIT_OF_STATUS[status] ?? 'failed';
}

/** The exit code for an error code. */
export function exitOfCode(code: string): number {
  const traits = errorTable.get(code);
  return EXITS[traits === undefined ? 'failed' : exitNameOf(traits)].code;
}

export function exitOf(error: unknown): number {
  if (!(error instanceof MusterError)) return EXITS.failed.code;
  // Command-specific errors are not in the table. Their exit code follows from their status.
  return EXITS[exitNameOf(errorTable.get(error.code) ?? error)].code;
}
