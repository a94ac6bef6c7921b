// The kinds of configuration. To add one, declare it here, and name the store methods that change it in stores.ts, and
// those that read it in recovery/configured.ts.

import { loadScript, type Script } from '../../../base/redis/script.js';
import type { ConfigurationKeys } from './ports.js';
import type { Kind } from './store.js';

export interface KindDeclaration {
  /** The Redis keys that hold it. A kind without a script of its own is one hash from names to values. */
  readonly keys: readonly [keyof ConfigurationKeys, ...(keyof ConfigurationKeys)[]];
  /** Defines `kind`, as sync.lua describes it. */
  readonly script: Script;
  /** Whether a value can never be taken back, so that it prevails over any other. */
  readonly isFinal?: (value: string) => boolean;
}

const script = (kind: string): Script => loadScript('modules/storage/configuration/kinds', kind);
const hash = script('hash');

export const KINDS = {
  key: { keys: ['accessKeys'], script: hash, isFinal: (value) => 'revoked_at' in JSON.parse(value) },
  tenant: { keys: ['tenants'], script: hash },
  trigger: { keys: ['triggers'], script: hash },
  notification: { keys: ['notifications'], script: hash },
  'risk-rule': { keys: ['riskRules'], script: hash },
  'routing-mode': { keys: ['routingModes'], script: hash },
  schedule: {
    keys: ['schedule', 'schedules'],
    script: script('schedule'),
  },
  limit: { keys: ['limit', 'limits'], script: script('limit') },
  'limit-pause': { keys: ['limit', 'limits'], script: script('limit-pause') },
  pause: { keys: ['paused', 'pauses'], script: script('pause') },
  cap: { keys: ['backlogCaps'], script: hash },
  breaker: { keys: ['breakers', 'openBreakers'], script: script('breaker') },
  release: { keys: ['releases', 'releaseCapabilities'], script: script('release') },
  retention: { keys: ['retentionPeriods'], script: hash },
} as const satisfies Record<Kind, KindDeclaration>;

export const ALL_KINDS = Object.keys(KINDS) as readonly Kind[];
