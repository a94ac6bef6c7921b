// Rules of routing that are needed outside the scripts.
import type { Needs } from './names.js';

export const hasRejected = (release: string | undefined, { rejectedBy }: Pick<Needs, 'rejectedBy'>): boolean =>
  release !== undefined && rejectedBy?.includes(`,${release},`) === true;
