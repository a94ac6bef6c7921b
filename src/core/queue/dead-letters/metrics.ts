// Dead-letter metrics.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { capability, counter, gauge, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import { LETTER_REASONS } from './contract.js';
import type { letterEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface LetterSources {
  deadLetters?(): Now<number>;
}

const read = readingFrom<LetterSources>();

export const lettersKept = counter('muster_letters_kept_total', 'Dead letters added to the index.', {
  capability,
  reason: LETTER_REASONS,
});
export const lettersRedriven = counter('muster_letters_redriven_total', 'Dead letters that were replayed.', {
  capability,
});
export const lettersDiscarded = counter('muster_letters_discarded_total', 'Dead letters that were discarded.', {
  capability,
});
export const deadLetters = gauge(
  'muster_dead_letters',
  'Dead letters that have not been replayed or discarded.',
  {},
  read('deadLetters', (n) => [[{}, n]]),
);

export const counts: Counts<typeof letterEvents> = {
  'letter.kept': (e, m) => m.add(lettersKept, { capability: e.capability, reason: e.reason }),
  'letter.redriven': (e, m) => m.add(lettersRedriven, { capability: e.capability }),
  'letter.discarded': (e, m) => m.add(lettersDiscarded, { capability: e.capability }),
};
