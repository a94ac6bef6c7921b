// A copy of an installation's Redis lists the blobs of the original, and names the same folder in the blob store. Only
// one of the two may delete from it.
//
// Managers regularly raise a generation in Redis, and then write it to the folder's marker. An installation whose Redis
// is behind the marker is therefore a copy. It starts a folder of its own, and only reads the old one. A copy runs on
// another Redis process, so after any change of that process an installation is on probation: it neither raises the
// generation nor deletes, which gives an original the time to get ahead.

import type { BlobLocation } from './store.js';

/** Three sweeps of the original's managers. */
export const PROBATION_MS = 900_000;
/** The generation of a folder from which no installation may delete. */
export const DISPUTED = Number.MAX_SAFE_INTEGER;

export const markerText = (generation: number): string =>
  `This folder holds the blobs of a Muster installation. Keep this file with them.\nGeneration ${generation}\n`;

export const generationOf = (marker: string): number => Number(/^Generation (\d+)$/m.exec(marker)?.[1] ?? 0);

/** ousted: it has been the owner, and a copy has taken the folder while its managers were down. */
export type Standing = 'owner' | 'probation' | 'copy' | 'ousted';

/** Read the marker before the location, since managers write them in the opposite order. */
export function standingOf(
  marker: number,
  location: BlobLocation,
  server: { readonly process: string; readonly now: number },
): Standing {
  const { process = server.process, ownsFrom = 0, generation = 0 } = location;
  const isOnProbation = process !== server.process || server.now < ownsFrom;
  if (marker > generation) return isOnProbation || location.process === undefined ? 'copy' : 'ousted';
  return isOnProbation ? 'probation' : 'owner';
}
