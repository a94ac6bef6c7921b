// Errors of sessions.
import { defineError } from '../../../base/errors/muster-error.js';

export const SessionNotFound = defineError(
  'SESSION_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `No session '${id}' is stored: it was never started, or it has expired. 'muster session list' lists the sessions.`,
);
export const SessionExists = defineError(
  'SESSION_EXISTS',
  { status: 409, retryable: false },
  (id: string) => `A session '${id}' already exists and was not changed. Join it, or choose another id.`,
);
export const SessionCompleted = defineError(
  'SESSION_COMPLETED',
  { status: 409, retryable: false },
  (id: string) => `Session '${id}' is completed and accepts no changes. Read its outcome, or start another session.`,
);
export const SessionChanged = defineError(
  'SESSION_CHANGED',
  { status: 409, retryable: true },
  (id: string, version: number) =>
    `The context of session '${id}' was changed concurrently and is now at version ${version}. This update was not stored; read the context again and retry.`,
);
export const SessionFull = defineError(
  'SESSION_FULL',
  { status: 409, retryable: false },
  (id: string, what: string) =>
    `Session '${id}' has reached its limit of ${what}. Nothing was added; complete it and start another.`,
);
export const FindingNotFound = defineError(
  'FINDING_NOT_FOUND',
  { status: 404, retryable: false },
  (session: string, id: string) =>
    `Session '${session}' has no finding '${id}' of the required category. Nothing was changed; 'muster session findings' lists the findings.`,
);
export const ActionNotFound = defineError(
  'ACTION_NOT_FOUND',
  { status: 404, retryable: false },
  (session: string, id: string) =>
    `Session '${session}' has no action '${id}'. 'muster session actions' lists the actions.`,
);
export const ActionDecided = defineError(
  'ACTION_DECIDED',
  { status: 409, retryable: false },
  (id: string, status: string, wanted: string) =>
    `Action '${id}' is ${status}, and cannot become ${wanted}. It was not changed; propose another action if it is still needed.`,
);
export const OwnAction = defineError(
  'OWN_ACTION',
  { status: 403, retryable: false },
  (session: string, id: string) =>
    `An agent cannot approve action '${id}', which it or its task proposed. The action is still pending; a person can run 'muster session approve ${session} ${id}'.`,
);
