// Pure rules of the retention policy.
import type { Config } from '../../../base/process/config.js';
import type { RetentionPolicy, RetentionStore } from '../../../core/ports/retention/store.js';

export const DEFAULT_POLICY: RetentionPolicy = {
  tasksMs: 86_400_000,
  streamsMs: 3_600_000,
  keepsAnswers: true,
  lettersMs: 0,
  journalMs: 34_560_000_000,
};

/** loadConfig() sets `keepsAnswers` unless MUSTER_STREAM_RETENTION_MS is given. */
export const policyOf = (config: Config & { readonly keepsAnswers?: boolean }): RetentionPolicy => ({
  tasksMs: config.MUSTER_RETENTION_MS,
  streamsMs: config.MUSTER_STREAM_RETENTION_MS,
  keepsAnswers: config.keepsAnswers === true,
  lettersMs: config.MUSTER_DEAD_LETTER_RETENTION_MS,
  journalMs: config.MUSTER_JOURNAL_RETENTION_MS,
});

/** The policy that deletes nothing earlier than any of these would. undefined: there are none. */
export function longest(policies: readonly RetentionPolicy[]): RetentionPolicy | undefined {
  if (policies.length === 0) return undefined;
  const max = (period: Exclude<keyof RetentionPolicy, 'keepsAnswers'>): number =>
    Math.max(...policies.map((policy) => policy[period]));
  return {
    tasksMs: max('tasksMs'),
    streamsMs: max('streamsMs'),
    keepsAnswers: policies.some(({ keepsAnswers }) => keepsAnswers),
    lettersMs: policies.some(({ lettersMs }) => lettersMs === 0) ? 0 : max('lettersMs'),
    journalMs: max('journalMs'),
  };
}

export const isSamePolicy = (one: RetentionPolicy, other: RetentionPolicy): boolean =>
  one.tasksMs === other.tasksMs &&
  one.streamsMs === other.streamsMs &&
  one.keepsAnswers === other.keepsAnswers &&
  one.lettersMs === other.lettersMs &&
  one.journalMs === other.journalMs;

/** Options for a store, whose `retentionMs` follows the policy. The store must read it on each use. */
export function following<Options extends object>(
  retention: RetentionStore,
  options: Options,
): Options & { readonly retentionMs: number } {
  return {
    ...options,
    get retentionMs() {
      return retention.known.tasksMs;
    },
  };
}
