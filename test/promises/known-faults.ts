// The one list of the promises that Muster is known to break in this suite. Any other violation fails the suite, and so
// does a witness that no longer shows its fault. When you fix a fault, delete its entry or narrow it.
import type { Cells } from './result.js';
import { WAY_NAMES } from './ways/index.js';

export interface KnownFault extends Cells {
  readonly description: string;
  /** A plan that shows the first of the symptoms. */
  readonly witness: string;
  /** The witness has shown the fault, but does so only sometimes, so it may pass. */
  readonly isRace?: true;
}

export const KNOWN_FAULTS: Record<string, KnownFault> = {};

/** What docs/operations/guarantees.md does not promise. These trials run, and all their other symptoms count. */
export const NOT_PROMISED: readonly (Cells & { readonly reason: string })[] = [
  {
    reason: 'A task that is not a workflow exists only in Redis, so it is lost or rewound with it.',
    ways: ['handler', 'http', 'langgraph-js', 'python-langgraph'],
    under: ['redis-lost', 'redis-rewound'],
    symptoms: [
      'work lost',
      'outcome lost',
      'finished effect repeated',
      'finished model call repeated',
      'outcome changed',
      'effect after cancellation',
    ],
  },
  {
    reason: 'The latest charges exist only in Redis.',
    ways: WAY_NAMES,
    under: ['redis-lost', 'redis-rewound'],
    symptoms: ['interrupted usage not recorded', 'budget exceeded'],
  },
];
