// The strings in which the stores keep tags, traits and routes. routes.lua reads the same formats.
import type { AgentCard, AgentRecord } from '../../registry/contract.js';
import { releaseOf } from '../releases/rules.js';

/** What an agent must have to run a task. */
export interface Needs {
  readonly capability: string;
  /** A result of writeTags(). */
  readonly tags?: string | undefined;
  /** The only release that may run it. */
  readonly release?: string | undefined;
  /** The task is not pinned to that release, and leaves it if the release has no agent. */
  readonly isDrawn?: boolean | undefined;
  /** The version of a workflow that has begun. It counts only while a ready agent has it. */
  readonly version?: string | undefined;
  /** The releases that have rejected its input: ',a,b,'. */
  readonly rejectedBy?: string | undefined;
  readonly agent?: string | undefined;
}

/** A tag may contain any character. */
export const writeTags = (tags: readonly string[]): string =>
  [...new Set(tags.map((tag) => encodeURIComponent(Buffer.from(tag).toString())))].sort().join(',');

export const readTags = (text: string): string[] => (text === '' ? [] : text.split(',').map(decodeURIComponent));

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

/** The release that dispatch has chosen for the unpinned tasks of a pick list. */
export const chosenRelease = (pickList: string | null | undefined): string | undefined =>
  /^[^;]*;~([^;]*)/.exec(pickList ?? '')?.[1];

export function readRoute(route: string): Needs {
  const [capability, ...parts] = route.split(/[?;]/);
  const [tags, release, version, rejectedBy, agent] = parts.map((part) => part || undefined);
  return { capability: capability!, tags, release: release?.replace('~', ''), version, rejectedBy, agent };
}
