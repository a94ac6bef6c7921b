// The actor that the journal records for this process.
import { hostname, userInfo } from 'node:os';
import type { Config } from '../../base/process/config.js';

export function currentActor({ MUSTER_ACTOR }: Config): string {
  return MUSTER_ACTOR ?? systemUser();
}

let known: string | undefined;

/** Cached, because the lookup reads the system's user database and an API process needs it for every request. */
function systemUser(): string {
  known ??= `${userName()}@${hostname()}`;
  return known;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // The user has no passwd entry, as in many containers.
    return `uid-${process.getuid?.() ?? 'unknown'}`;
  }
}
