// The option, setting and card field `defaults`. Its only value, '0.3', has no effect.
import { z } from 'zod';

/** The only value of the option `defaults`. */
export type DefaultsLevel = '0.3';

export const defaultsOption = z.literal('0.3', {
  error: `must be removed, because Muster always uses the safe defaults of level '0.3'. First apply the steps under "Upgrading from level 0.2" in CHANGELOG.md`,
});

/** The field `defaults` in stored data. See core/queue/task/rules/level.ts. */
export const storedLevel = z.enum(['0.2', '0.3']);
export type StoredLevel = z.infer<typeof storedLevel>;
