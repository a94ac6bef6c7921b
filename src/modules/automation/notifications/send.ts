// Makes one request to the receiver of a notification. The URL is a secret, so no error mentions any part of it.
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { LookupFunction } from 'node:net';
import { failedResponseIn } from '../../../base/errors/failed-response.js';
import { errorRecord } from '../../../base/errors/record.js';
import type { RetryAdvice } from '../../../base/errors/retry-advice.js';
import type { Clock } from '../../../base/time/clock.js';

export const POST_TIMEOUT_MS = 10_000;
/** Retryable status codes below 500: timeout, too early, too many requests. */
const RETRIED_STATUS = new Set([408, 425, 429]);

export interface Undelivered extends RetryAdvice {
  readonly problem: string;
}

export interface Received {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Empty if the body was too long, or was cut off. */
  readonly text: string;
  /** The connection ended or timed out before the body did. */
  readonly isCutOff: boolean;
}

/** `maxBytes`: how much of the response's body to read, by its status. */
export type Send = (
  body: Buffer,
  headers: OutgoingHttpHeaders,
  maxBytes: (status: number) => number,
) => Promise<Received | Undelivered>;

/** Redirects are not followed, since their target has not been checked. */
export const senderTo =
  (url: URL, lookup: LookupFunction | undefined, clock: Clock): Send =>
  (body, given, maxBytes) =>
    new Promise((resolve) => {
      const headers = {
        'content-type': 'application/json',
        'content-length': body.length,
        'user-agent': 'muster',
        ...given,
      };
      const sent = (url.protocol === 'https:' ? requestHttps : requestHttp)(url, { method: 'POST', headers, lookup });
      /** Set once the status is known. It stands if the body never ends. */
      let head: Received | undefined;
      const cancel = clock.after(POST_TIMEOUT_MS, () => {
        resolve(
          head ?? { problem: `the receiver did not respond within ${POST_TIMEOUT_MS / 1000} s`, retryable: true },
        );
        sent.destroy();
      });
      sent.once('close', () => {
        if (head !== undefined) return;
        cancel();
        resolve({ problem: 'the receiver closed the connection', retryable: true });
      });
      sent.on('error', (error) => {
        const { code } = errorRecord(error);
        if (head !== undefined) resolve(head);
        else if (code !== 'FORBIDDEN') resolve({ problem: `the receiver is unreachable (${code})`, retryable: true });
        else resolve({ problem: 'MUSTER_CALLBACK_HOSTS does not allow the address of the receiver', retryable: false });
      });
      sent.once('response', (response) => {
        const known = { status: response.statusCode ?? 0, headers: response.headers, text: '', isCutOff: true };
        head = known;
        let room = maxBytes(known.status);
        const finish = (text: string): void => {
          resolve({ ...known, text, isCutOff: false });
          response.destroy();
        };
        const chunks: Buffer[] = [];
        response.once('close', () => {
          cancel();
          resolve(known);
        });
        if (room === 0) return finish('');
        response.on('data', (chunk: Buffer) => {
          room -= chunk.length;
          if (room < 0) finish('');
          else chunks.push(chunk);
        });
        response.once('end', () => finish(Buffer.concat(chunks).toString()));
      });
      sent.end(body);
    });

/** What the status and headers of an unsuccessful response mean. */
export function refusalOf({ status, headers }: Received, now: number): Undelivered {
  return {
    problem: `the receiver responded with ${status}`,
    retryable: status >= 500 || RETRIED_STATUS.has(status),
    retryAfterMs: failedResponseIn([{ status, headers }], now)?.retryAfterMs,
    rateLimited: status === 429,
  };
}
