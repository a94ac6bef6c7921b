// Pure rules of the retention policy.
import type { Config } from '../../../base/process/config.js';
import type { RetentionPolicy, RetentionStore, SavedPeriod } from '../../../core/ports/retention/store.js';

export const DEFAULT_POLICY: RetentionPolicy = {
  tasksMs: 86_400_000,
  streamsMs: 3_600_000,
  keepsAnswers: true,
  lettersMs: 0,
  journalMs: 34_560_000_000,
};

/** loadConfig() lists the settings that were given in `stated`. */
type StatedConfig = Config & { readonly stated?: readonly string[] };

const SETTINGS = {
  tasksMs: 'MUSTER_RETENTION_MS',
  streamsMs: 'MUSTER_STREAM_RETENTION_MS',
  journalMs: 'MUSTER_JOURNAL_RETENTION_MS',
} as const satisfies Record<SavedPeriod, keyof Config>;

type Periods = Partial<Record<SavedPeriod, number>>;

/** The policy of a process. An omitted setting deletes nothing earlier than its default, or than the `stored` period. */
export function policyOf(config: StatedConfig, stored: Periods = {}): RetentionPolicy {
  const isOmitted = (period: SavedPeriod): boolean => config.stated?.includes(SETTINGS[period]) === false;
  const own = (period: SavedPeriod): number =>
    Math.max(config[SETTINGS[period]], isOmitted(period) ? (stored[period] ?? 0) : 0);
  return {
    tasksMs: own('tasksMs'),
    streamsMs: own('streamsMs'),
    keepsAnswers: isOmitted('streamsMs'),
    lettersMs: config.MUSTER_DEAD_LETTER_RETENTION_MS,
    journalMs: own('journalMs'),
  };
}

export const atLeast = (policy: RetentionPolicy, periods: Periods): RetentionPolicy =>
  longest([policy, { ...policy, ...periods }])!;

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
