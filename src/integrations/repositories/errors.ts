// The errors of agents that work on repositories. Each states the cause, the effect and the next step. Programs
// should check `code`, not the message.
import { type ErrorTraits, MusterError } from '../../base/errors/muster-error.js';

/**
 * `retryable: false`: another attempt with the same input would fail in the same way. A retryable error with a 5xx status
 * counts as an outage, during which a task is repeated without using its attempts.
 */
const failures = {
  NOT_A_REPOSITORY: { status: 422, retryable: false },
  UNKNOWN_COMMIT: { status: 422, retryable: false },
  UNSAFE_REF: { status: 422, retryable: false },
  UNSAFE_URL: { status: 422, retryable: false },
  HOST_NOT_ALLOWED: { status: 403, retryable: false },
  ISOLATION_UNDECLARED: { status: 403, retryable: false },
  UNSAFE_PATH: { status: 422, retryable: false },
  COMMIT_MISSING: { status: 422, retryable: false },
  COMMITS_DISAGREE: { status: 422, retryable: false },
  COMMAND_NOT_ALLOWED: { status: 422, retryable: false },
  DIRECTORY_NOT_EMPTY: { status: 409, retryable: false },
  EDIT_NOT_FOUND: { status: 422, retryable: false },
  EDIT_AMBIGUOUS: { status: 422, retryable: false },
  EMPTY_CHANGE: { status: 422, retryable: false },
  BRANCH_TAKEN: { status: 409, retryable: false },
  UNPUBLISHED_COMMIT: { status: 409, retryable: false },
  TESTS_FAILED: { status: 409, retryable: false },
  PROJECT_INVALID: { status: 422, retryable: false },
  INSTALL_FAILED: { status: 422, retryable: false },
  DEPLOY_FAILED: { status: 502, retryable: false },
  REPAIR_FAILED: { status: 502, retryable: false },
  BUILD_FAILED: { status: 422, retryable: false },
  NOTHING_TO_DEPLOY: { status: 422, retryable: false },
  TOO_LARGE: { status: 413, retryable: false },
  UNHEALTHY: { status: 424, retryable: true },
  RELEASE_BROKEN: { status: 502, retryable: false },
  MODEL_FAILED: { status: 502, retryable: true },
  NO_SUCH_SITE: { status: 404, retryable: false },
  SITE_UNREADABLE: { status: 500, retryable: false },
  ENVIRONMENT_TAKEN: { status: 409, retryable: false },
  LIVE_COMMIT_CHANGED: { status: 409, retryable: false },
  COMMANDS_CHANGED: { status: 409, retryable: false },
  TOO_MANY_SITES: { status: 409, retryable: false },
  NOT_CORRECTED: { status: 422, retryable: false },
  NO_CODER: { status: 424, retryable: true },
  CODER_FAILED: { status: 424, retryable: true },
  CODER_MISCONFIGURED: { status: 500, retryable: false },
  CODER_REFUSED: { status: 422, retryable: false },
  APPROVAL_SKIPPED: { status: 409, retryable: false },
  SECRET_IN_CHANGE: { status: 422, retryable: false },
  TOO_MANY_TURNS: { status: 422, retryable: false },
  GIT_FAILED: { status: 424, retryable: true },
  COMMAND_MISSING: { status: 424, retryable: true },
} as const satisfies Record<string, ErrorTraits>;

/** The codes of ReferenceFailure. */
export type ReferenceCode = keyof typeof failures;

/** Three sentences: why it happened, what was done or not done, and what to do next. */
export interface Explanation {
  /** The cause. */
  readonly why: string;
  /** What was done, or not done. */
  readonly effect: string;
  /** What the user should do. */
  readonly next: string;
}

/** Its message is the explanation in one line. */
export class ReferenceFailure extends MusterError {
  /** Identifies the failure. */
  declare readonly code: ReferenceCode;
  /** The parts of the message. */
  readonly explanation: Explanation;

  constructor(code: ReferenceCode, explanation: Explanation, cause?: unknown) {
    super(code, failures[code], `${explanation.why} ${explanation.effect} ${explanation.next}`, { cause });
    this.name = 'ReferenceFailure';
    this.explanation = explanation;
  }
}

/**
 * Makes an untrusted string safe to print: truncates it to 120 characters, quotes it and escapes control characters.
 */
export function quoted(name: string): string {
  return JSON.stringify(name.length > 120 ? `${name.slice(0, 119)}…` : name);
}
