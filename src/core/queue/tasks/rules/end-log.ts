// Parses the log of a reader's ended tasks, whose format redis/lua/follow.lua describes.
import type { FollowedEnd } from '../store-types.js';

export function loggedEnds(entries: readonly string[]): FollowedEnd[] {
  return entries.flatMap((entry): FollowedEnd[] => {
    const [at, id] = entry.split(' ');
    return id === undefined ? [] : [[id, Number(at)]];
  });
}
