// Translates RabbitMQ and amqplib errors into those of base/errors/errors.ts.

import { BrokerDenied } from '../errors/denials.js';
import { BrokerUnavailable, InvalidConfig, NotSupported } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { whyUnreachable } from '../net/unreachable.js';

/** The AMQP reply code for a missing permission. */
export const ACCESS_REFUSED = 403;

/** Retryable refusals: a virtual host, user or node is at its connection limit, or a virtual host is starting. */
const TRANSIENT = /\blimit\b|is down|not running/;

/** The cause in one line, without amqplib's wrapping. */
export function reason(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  // If Node tried several addresses, only the inner errors have a message.
  if (message === '' && error instanceof AggregateError) return error.errors.map(reason).join('; ');
  const unreachable = whyUnreachable(error);
  if (unreachable !== undefined) return unreachable;
  // Drop the full stop, since callers embed the reason in a sentence.
  return (/with message "(.*)"$/s.exec(message)?.[1] ?? message).replace(/\.+$/, '');
}

/** Whether the broker refused the login: wrong password, unknown virtual host or no permission, but not a limit. */
export function isRefusal(why: string): boolean {
  return /ACCESS[-_]REFUSED|NOT[-_]ALLOWED/.test(why) && !TRANSIENT.test(why);
}

/** The AMQP reply code of a closed channel or connection. */
export function amqpCode(error: unknown): number | undefined {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === 'number' ? code : undefined;
}

/** The AMQP reply code behind an error returned by translate(). */
export function causeCode(error: unknown): number | undefined {
  return amqpCode((error as { cause?: unknown } | undefined)?.cause);
}

/** Whether the broker has accepted the login, but denied it this operation. */
export const isBrokerDenial = (error: unknown): boolean => causeCode(error) === ACCESS_REFUSED;

/** Translates a refusal by the broker, or the loss of the channel. */
export function translate(error: unknown, where: string): unknown {
  const why = reason(error);
  const cause = { cause: error };
  switch (amqpCode(error)) {
    case 403:
      return BrokerDenied(where, why, cause);
    case 404:
    case 406:
      return InvalidConfig(`the broker responded with '${why}'`, cause);
    case 405:
      return NotSupported(
        `The queue belongs to another connection (${why})`,
        'Only the process that declared it may use it',
        cause,
      );
    default:
      return error instanceof MusterError ? error : BrokerUnavailable(where, why, cause);
  }
}

/** Why the broker closed a publishing channel, if a message caused it. */
export type PublishFault =
  /** The exchange does not exist (404), or this user may not write to it (403). */
  | { readonly kind: 'exchange'; readonly code: 403 | 404; readonly exchange: string; readonly routingKey?: string }
  /** A body exceeds the broker's setting max_message_size. */
  | { readonly kind: 'size'; readonly maxBytes: number }
  /** The user_id of a message differs from the authenticated user. */
  | { readonly kind: 'user'; readonly loggedIn: string }
  /** The broker refused an unidentified message for another reason. */
  | { readonly kind: 'unknown' };

// The AMQP class and method ids of basic.publish.
const PUBLISH = { classId: 60, methodId: 40 };

/** Returns undefined if the error was not caused by a message. */
export function publishFault(error: Error): PublishFault | undefined {
  const code = amqpCode(error);
  const named = /exchange '([^']*)'/.exec(error.message)?.[1];
  const exchange = named === 'amq.default' ? '' : named;
  if (exchange !== undefined && (code === 404 || code === 403)) {
    const routingKey = /access to topic '([^']*)'/.exec(error.message)?.[1];
    return { kind: 'exchange', code, exchange, ...(routingKey === undefined ? {} : { routingKey }) };
  }
  const { classId, methodId } = error as { classId?: unknown; methodId?: unknown };
  if (classId !== PUBLISH.classId || methodId !== PUBLISH.methodId) return undefined;
  const maxBytes = /message size \d+ .*larger than .*size (\d+)/.exec(error.message)?.[1];
  if (maxBytes !== undefined) return { kind: 'size', maxBytes: Number(maxBytes) };
  const loggedIn = /authenticated user was '([^']*)'/.exec(error.message)?.[1];
  return loggedIn === undefined ? { kind: 'unknown' } : { kind: 'user', loggedIn };
}
