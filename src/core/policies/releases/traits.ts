// The string in which the registry keeps the traits of an agent. route-codec.lua reads it.
import { writeTags } from '../../queue/routing/names.js';
import type { AgentCard, AgentRecord } from '../../registry/contract.js';
import { releaseOf } from './rules.js';

const list = (items: readonly string[]): string => ['', ...items, ''].join(',');

/** '<release> <versions> <tags>', such as 'a1f3 ,ship=2,ship=1, ,eu,gpu,'. */
export function writeTraits({ release, tags, capabilities }: AgentCard, kind: AgentRecord['kind']): string {
  const versions = capabilities.flatMap(({ name, workflow_versions = [] }) =>
    workflow_versions.map((version) => `${name}=${writeVersion(version)}`),
  );
  const written = writeTags(tags.filter((tag) => tag !== ''));
  return `${releaseOf({ kind, release }) ?? '-'} ${list(versions)} ${list(written === '' ? [] : [written])}`;
}

/** The card of an HTTP agent may have any string as a version. */
export const writeVersion = (version: string): string => writeTags([version]) || '%';
