// Explains why a dead task should not be replayed.
import type { Superseded } from '../../core/queue/dead-letters/contract.js';
import { at } from './router.js';

export const SupersededNote = ({ superseded: { by, cause, why } }: { readonly superseded: Superseded }) => (
  <p class="explained">
    <b>Superseded:</b> {cause === 'deleted' ? why : <a href={at(['runs', by])}>{why}</a>}. A replay could do work that
    is no longer wanted, or do it twice.
  </p>
);
