// Connects the Work screen's filters to the URL.
import { address, at, go } from '../router.js';
import { queryOf, type View, viewOf } from './filters.js';

export const currentView = (): View => viewOf(address.value.query);

export const urlOf = (view: View, cursor?: string): string => at(['work']) + queryOf(view, cursor);

export const show = (view: View): void => go(urlOf(view));
