// The strings in which the stores keep tags and routes. route-codec.lua reads the same formats.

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

/** The release that dispatch has chosen for the unpinned tasks of a pick list. */
export const chosenRelease = (pickList: string | null | undefined): string | undefined =>
  /^[^;]*;~([^;]*)/.exec(pickList ?? '')?.[1];

export function readRoute(route: string): Needs {
  const [capability, ...parts] = route.split(/[?;]/);
  const [tags, release, version, rejectedBy, agent] = parts.map((part) => part || undefined);
  return { capability: capability!, tags, release: release?.replace('~', ''), version, rejectedBy, agent };
}
