// Adds what a provider package leaves out of the message of a failed request. For a body in another format than its
// provider's, that message is only the text of the status, such as 'Bad Request'.
import { clip } from '../../base/clip.js';
import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { REDACTED, redactBody } from '../../base/telemetry/redact.js';
import { endpointOf } from './endpoint.js';
import type { Model } from './protocol.js';

const MAX_EXPLANATION = 300;
/** A long word with a digit. A server may repeat the key that it refuses, and a local key has no known prefix. */
const POSSIBLE_KEY = /(?<![\w-])(?=[\w-]*\d)[\w-]{12,}/g;

/** The URL of each model whose fetch() ignores the one that its provider package builds and reports. */
export const actualUrls = new WeakMap<object, string>();

/** Amends the error itself, since the step records it and the code may read it. */
export function describeFailure(error: unknown, model: Model): void {
  const field = (name: string): unknown =>
    causesOf(error)
      .map((each) => propertyOf(each, name))
      .find((value) => value !== undefined);
  const [message, url] = [propertyOf(error, 'message'), actualUrls.get(model) ?? field('url') ?? endpointOf(model)];
  if (typeof message !== 'string' || typeof url !== 'string' || !URL.canParse(url)) return;
  // The rest of a URL may hold a key.
  const { origin, pathname } = new URL(url);
  const status = Number(propertyOf(error, 'statusCode'));
  // After a status of 200, the body is the model's answer.
  const isRejected = status >= 400;
  const source = `(${isRejected ? `HTTP ${status} from` : 'at'} ${origin}${pathname})`;
  if (message.endsWith(source)) return;
  const isUnread = isRejected && propertyOf(error, 'data') === undefined;
  const withoutKey = (text: string): string => (status === 401 ? text.replace(POSSIBLE_KEY, REDACTED) : text);
  const body = propertyOf(error, 'responseBody');
  const explanation = isUnread && typeof body === 'string' ? explanationIn(withoutKey(body)) : '';
  const own = withoutKey(message);
  const said = own.includes(explanation) ? own : [own, explanation].filter(Boolean).join(': ');
  const stack = own === message ? undefined : propertyOf(error, 'stack');
  if (typeof stack === 'string') amend(error, 'stack', stack.split(message).join(own));
  amend(error, 'message', `${said} ${source}`);
}

function amend(error: unknown, name: string, value: string): void {
  Reflect.defineProperty(error as object, name, { value, configurable: true, writable: true });
}

/** Redacted before it is shortened, since a part of a secret may not be recognized. */
const explanationIn = (body: string): string => clip(redactBody(body).replace(/\s+/g, ' ').trim(), MAX_EXPLANATION);
