// What the guarantees do not promise. Any other violation fails the suite.
import type { DisturbanceName } from './disturbances.js';
import type { Symptom } from './judges/verdict.js';
import { WAY_NAMES, type WayName } from './ways/index.js';

/** These symptoms of these ways, in a trial with one of these disturbances. Default: in any trial. */
export interface Cells {
  readonly ways: readonly WayName[];
  readonly under?: readonly DisturbanceName[];
  readonly symptoms: readonly Symptom[];
}

export const covers = ({ ways, under }: Cells, way: WayName, struck: readonly DisturbanceName[]): boolean =>
  ways.includes(way) && (under?.some((name) => struck.includes(name)) ?? true);

/** What docs/operations/guarantees.md does not promise. These trials run, and all their other symptoms count. */
export const NOT_PROMISED: readonly (Cells & { readonly reason: string })[] = [
  {
    reason: 'A task that is not a workflow exists only in Redis, so it is lost or rewound with it.',
    ways: ['handler', 'single-attempt', 'http', 'langgraph-js', 'python-langgraph'],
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
  {
    reason: "A handler's record of its submissions exists only in Redis, so it may submit a task again.",
    ways: ['single-attempt'],
    under: ['redis-lost', 'redis-rewound'],
    symptoms: ['effect repeated with a new key', 'answer differs from the bank'],
  },
];
