// Under a budget, Muster limits the answer of a request that has no limit. The caller did not set that limit, and could
// not correct it.
//
// Invariant: a server that rejects Muster's limit gets the request again with another one, and no answer can exceed the
// output that was reserved. clients/python/src/muster/_model_calls.py has the same rules.
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { adviceOf } from '../../base/errors/retry-advice.js';
import { meaningOf, receivedBefore } from './provider.js';
import { HIDES_REASONING, type Tokens } from './tokens.js';

export const DEFAULT_OUTPUT_TOKENS = 8192;
/** The default is halved for a server that rejects it, down to this limit. */
const MIN_DEFAULT_OUTPUT_TOKENS = 256;
const LIMIT_PARAMETER = /max(imum)?[_ ]?(completion|output|new)?[_ ]?tokens/i;
/** An answer that ends below this share of its limit has not reached it. An estimate needs a wider margin. */
const SHORT_SHARE = { reported: 0.9, estimated: 0.25 };

/** No context is smaller, so a lower usage is no evidence of a full one. */
const MIN_CONTEXT_TOKENS = 128;
/** The usual sizes of contexts are multiples of this. An answer that ends at one needs no margin. */
const CONTEXT_STEP = 1024;

const isRejection = (status: number | undefined): boolean => status === 400 || status === 422;

export const fullContextText = ({ input, output }: Tokens): string =>
  `its context was full after ${input} input and ${output} output tokens, or its server has a lower limit. Shorten the prompt, enlarge the context, or list a larger model as a fallback`;

/** `option`: how the caller states a limit. */
export const cutOffText = (option: string): string =>
  `its answer was cut off at a limit that the call did not set. Set ${option} to the length that you accept`;

/** The limit of one request to one model. */
export class OutputLimit {
  tokens: number;
  /** The context has less room than `tokens`, so the server ends the answer earlier without being told to. */
  isOmitted = false;
  /** An estimate then misses most of the output. */
  readonly #hidesReasoning: boolean;
  #wasOmitted = false;
  #lower: number | undefined;

  constructor(modelId: string, tokens = DEFAULT_OUTPUT_TOKENS) {
    this.#hidesReasoning = HIDES_REASONING.test(modelId);
    this.tokens = tokens;
  }

  /** Whether to send the request again after this error. `cap`: the limit that was quoted for it. */
  adapts(cap: number | undefined, error: unknown): boolean {
    const { status } = adviceOf(error, 0);
    if (cap === undefined || !isRejection(status)) return false;
    // A server that has begun to answer has accepted the limit, and would charge for the same output again.
    if (receivedBefore(error) !== undefined) return false;
    // Some provider packages send a larger limit of their own in place of a missing one, so a lower one may still fit.
    if (!this.isOmitted)
      this.#lower = loweredCap(cap, `${errorMessage(error)} ${propertyOf(error, 'responseBody')}`, status);
    this.isOmitted = meaningOf(error) === 'too_large' && !this.#wasOmitted;
    this.#wasOmitted ||= this.isOmitted;
    if (this.isOmitted) return true;
    this.tokens = this.#lower ?? this.tokens;
    return this.#lower !== undefined;
  }

  /** Whether an answer that was cut off ran out of room that no setting of the call can add. `limit`: that of its request. */
  hasFullContext(tokens: Tokens, limit = DEFAULT_OUTPUT_TOKENS): boolean {
    if (this.isOmitted) return true;
    if (tokens.estimated) return !this.#hidesReasoning && tokens.output < limit * SHORT_SHARE.estimated;
    const total = tokens.input + tokens.output;
    // A server may keep the last token of its context free.
    const endsAtContextSize = total % CONTEXT_STEP === 0 || (total + 1) % CONTEXT_STEP === 0;
    return tokens.output < limit * (endsAtContextSize ? 1 : SHORT_SHARE.reported) && total >= MIN_CONTEXT_TOKENS;
  }
}

/** The next limit to try, if a server has rejected `cap` with this text and status. */
export function loweredCap(cap: number | undefined, text: string, status: number | undefined): number | undefined {
  if (cap === undefined || cap <= MIN_DEFAULT_OUTPUT_TOKENS || !isRejection(status)) return undefined;
  const numbers = text.replace(/(?<=\d),(?=\d{3})/g, '').match(/\b\d+\b/g);
  const isAboutCap = numbers?.includes(String(cap)) || LIMIT_PARAMETER.test(text);
  return isAboutCap ? 2 ** (Math.ceil(Math.log2(cap)) - 1) : undefined;
}
