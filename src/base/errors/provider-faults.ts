// What the errors of providers mean, and what Muster does about each meaning. The Python client has the same rules in
// _provider_faults.py, and both are tested with clients/python/tests/provider-errors.json.

export interface Remedy {
  readonly retries: boolean;
  /** The task waits without using an attempt, and the provider's limit is paused. */
  readonly pauses: boolean;
  /** Another model may succeed. A rejected request or key is a mistake that a fallback would hide. */
  readonly fallsBack: boolean;
  /** For the circuit breaker: the fault concerns every caller of the model. */
  readonly counts: boolean;
  /** The provider may bill the request even if no output has arrived. */
  readonly charges: boolean;
}

export const REMEDIES = {
  rate_limit: { retries: true, pauses: true, fallsBack: true, counts: false, charges: false },
  unavailable: { retries: true, pauses: false, fallsBack: true, counts: true, charges: false },
  timeout: { retries: true, pauses: false, fallsBack: true, counts: true, charges: true },
  broken: { retries: true, pauses: false, fallsBack: true, counts: true, charges: true },
  conflict: { retries: true, pauses: false, fallsBack: false, counts: false, charges: false },
  too_large: { retries: false, pauses: false, fallsBack: true, counts: false, charges: false },
  no_credit: { retries: false, pauses: false, fallsBack: true, counts: false, charges: false },
  authentication: { retries: false, pauses: false, fallsBack: false, counts: false, charges: false },
  bad_request: { retries: false, pauses: false, fallsBack: false, counts: false, charges: false },
} as const satisfies Record<string, Remedy>;

export type Meaning = keyof typeof REMEDIES;

/** A meaning, and the codes and phrases that indicate it. */
type Signs = readonly (readonly [Meaning, RegExp])[];

const anyOf = (...patterns: string[]): RegExp => new RegExp(patterns.join('|'), 'i');

/** Providers send these under statuses that mean something else, such as 429 and 400. */
const OVERRULING: Signs = [
  [
    'no_credit',
    anyOf(
      'insufficient_quota|billing_hard_limit_reached|billing_error|billing_not_active|exceeded_current_quota',
      'credit balance is too low|credits are depleted|used all available credits',
      'reached your (specified )?(workspace )?API usage limits|spend_limit_(reached|exceeded)|spend(ing)? cap\\b',
    ),
  ],
  [
    'too_large',
    anyOf(
      'context_length_exceeded|exceed_context_size|request_too_large|request too large for',
      '(prompt|input) is too long|maximum (context|prompt) length|exceeds? (the )?(available )?context (window|limit|length|size)',
      'exceeds the maximum number of tokens',
    ),
  ],
];

/** For errors in streams, which have no status. */
const WITHOUT_STATUS: Signs = [
  ['rate_limit', anyOf('rate.?limit|too.many.requests|too many tokens, please wait|throttl|resource_exhausted')],
  ['unavailable', anyOf('overloaded|unavailable|server_?error|internalserver|api_error|timeout_error')],
  ['authentication', anyOf('authentication_error|permission_(error|denied)|invalid_api_key|unauthenticated')],
  ['bad_request', anyOf('invalid_(request|prompt|argument)|not_found_error|validationexception|content_filter')],
];

/** 499 is a proxy's "client closed request". */
const BY_STATUS: Readonly<Record<number, Meaning>> = {
  401: 'authentication',
  402: 'no_credit',
  403: 'authentication',
  408: 'unavailable',
  409: 'conflict',
  413: 'too_large',
  423: 'conflict',
  425: 'conflict',
  429: 'rate_limit',
  499: 'conflict',
};

const find = (signs: Signs, text: string): Meaning | undefined => signs.find(([, pattern]) => pattern.test(text))?.[0];

/** Every local server words an overflow differently. Most name the context, and the others compare two sizes. */
const CONTEXT = /context[ _-]?(length|size|window)|\bn_ctx\b|max_(model|seq)_len/i;
/** From 512, which excludes statuses, and not the port of an address. */
const SIZE = /(?<![\w./-]|\w:)(?:\d{4,7}|51[2-9]|5[2-9]\d|[6-9]\d\d)(?![\w/-])/g;

/** Any other length may be that of a field, and validators call every value an input. */
const INPUT_LENGTH = /(prompt|input)[ _(]{1,2}length/i;

function comparesSizes(text: string): boolean {
  const countsTokens = /prompt|input/i.test(text) && /token/i.test(text);
  return (countsTokens || INPUT_LENGTH.test(text)) && new Set(text.match(SIZE)).size > 1;
}

/** `text`: the codes and messages of the error. */
export const overrulingMeaning = (text: string): Meaning | undefined => find(OVERRULING, text);

export function usualMeaning(status: number | undefined, text: string): Meaning | undefined {
  if (status === undefined) return find(WITHOUT_STATUS, text) ?? (CONTEXT.test(text) ? 'too_large' : undefined);
  if ((status === 400 || status === 422) && (CONTEXT.test(text) || comparesSizes(text))) return 'too_large';
  return BY_STATUS[status] ?? (status >= 500 ? 'unavailable' : 'bad_request');
}
