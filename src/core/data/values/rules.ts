// How values in the blob store are displayed.
import type { ValueRef } from './contract.js';

/** Displays for people show only the size of a larger value. */
export const MAX_SHOWN_BYTES = 1_048_576;

export const blobText = ({ size }: ValueRef): string =>
  `${size < 1_000_000 ? `${Math.round(size / 1000)} kB` : `${(size / 1_000_000).toFixed(1)} MB`} in the blob store`;
