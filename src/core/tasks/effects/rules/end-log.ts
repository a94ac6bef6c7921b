// Parses the log of a reader's ended tasks, whose format effects/follow.lua describes.
import type { FollowedEnd } from '../store.js';

export function loggedEnds(entries: readonly string[]): FollowedEnd[] {
  return entries.flatMap((entry): FollowedEnd[] => {
    const space = entry.indexOf(' ');
    return space < 0 ? [] : [[entry.slice(space + 1), Number(entry.slice(0, space))]];
  });
}
