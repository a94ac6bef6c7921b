// Some settings decide what a manager accepts and what it sends. An agent that stood in without them would accept forged
// reports, or fail notifications for lack of a secret. So a manager records its own, and a stand-in must have them all.

import { repeat, type Service } from '../base/async/service.js';
import { type Config, wholeEnvironment } from '../base/process/config.js';
import { isSecretVariable } from '../base/telemetry/own-secrets.js';
import type { Instance } from './instance.js';

/** Redis may lose the record. */
const RECORD_MS = 600_000;

/** Those that differ from their defaults, and the names of the secrets. */
export function ownSettingsOf(config: Config): string[] {
  const { MUSTER_IDENTITY: identity, MUSTER_CALLBACK_HOSTS: hosts, MUSTER_DESTINATIONS: destinations } = config;
  return [
    ...(identity === 'auto' ? [] : [`MUSTER_IDENTITY=${identity}`]),
    ...(hosts ? [`MUSTER_CALLBACK_HOSTS=${hosts}`] : []),
    ...(destinations ? [`MUSTER_DESTINATIONS=${destinations}`] : []),
    ...Object.keys(wholeEnvironment()).filter((name) => isSecretVariable(name, config.MUSTER_ALLOWED_SECRETS)),
  ];
}

export function settingsRecorder({ ports, config, emitter }: Instance): Service {
  const record = () => ports.overviews.setManagerSettings(ownSettingsOf(config));
  return repeat('settings', record, { clock: ports.clock, emitter, everyMs: RECORD_MS });
}
