// Creates the authenticator from the settings.

import { type Config, fromEnvironment } from '../../base/process/config.js';
import type { Clock } from '../../base/time/clock.js';
import { Access } from './authenticator.js';
import type { ClaimRules } from './claims.js';
import { Issuer } from './issuer.js';
import type { Authenticator, KeyStore } from './store.js';
import { Tokens } from './tokens.js';

/**
 * `isLocal`: the port is bound to loopback. Otherwise every caller needs credentials, regardless of the settings.
 * 'always': a server for tests, which serves local callers even beside keys.
 */
export function openAccess(config: Config, keys: KeyStore, clock: Clock, isLocal: boolean | 'always'): Authenticator {
  const { MUSTER_OIDC_ISSUER: issuer, MUSTER_OIDC_AUDIENCE: audience } = config;
  const rules = {
    rolesClaim: config.MUSTER_OIDC_ROLES_CLAIM,
    roleMap: readRoleMap(config.MUSTER_OIDC_ROLE_MAP),
    audienceClaim: config.MUSTER_OIDC_AUDIENCE_CLAIM,
    tenantsClaim: config.MUSTER_OIDC_TENANTS_CLAIM,
    scopeCapabilitiesClaim: config.MUSTER_OIDC_SCOPE_CAPABILITIES_CLAIM,
    unscoped: entriesOf(config.MUSTER_OIDC_UNSCOPED),
    agentClaim: config.MUSTER_OIDC_AGENT_CLAIM,
    capabilitiesClaim: config.MUSTER_OIDC_CAPABILITIES_CLAIM,
  };
  const insecure = config.MUSTER_INSECURE === 'allow';
  const tokens =
    issuer === undefined || audience === undefined
      ? undefined
      : new Tokens({ issuer, audience, ...rules }, new Issuer({ issuer, clock, insecure }));
  return new Access({ keys, tokens, clock, open: isLocal === true ? mayBeOpen(config) : isLocal });
}

/** Whether the settings let local callers do without credentials, as long as the installation has no key. */
export const mayBeOpen = (config: Config): boolean =>
  config.MUSTER_AUTH === 'auto' &&
  config.MUSTER_OIDC_ISSUER === undefined &&
  fromEnvironment('NODE_ENV') !== 'production';

/** Separated by semicolons, since the name of a group may have spaces, commas and equals signs. */
const entriesOf = (text: string | undefined): string[] | undefined =>
  text
    ?.split(';')
    .map((entry) => entry.trim())
    .filter(Boolean);

const readRoleMap = (text: string | undefined): ClaimRules['roleMap'] =>
  entriesOf(text)?.map((entry) => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1).trim()]);
