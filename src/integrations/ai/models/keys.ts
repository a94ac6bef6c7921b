// Redis keys of the cache of model answers.
import { key } from '../../../base/redis/keys.js';

export const modelKeys = {
  answer: key(
    (digest: string) => `answer:${digest}`,
    "string per cached model call; JSON of the answer and its tenant; expires after the call's `ttlMs`, or is evicted",
  ),
  answerExpiries: key('answer-expiries', 'sorted set; cached model call -> its expiry; expires with the last answer'),
  answerSizes: key(
    'answer-sizes',
    'hash; cached model call -> its size in bytes, and their sum in `#total`; expires with the last answer',
  ),
};
