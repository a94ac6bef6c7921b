import { type CapabilityFacts, groupTallies } from '../../../src/modules/dead-letters/rules/groups.js';
import { Tallies } from '../../../src/modules/dead-letters/rules/tallies.js';
import { aLetter } from '../../support/letter-of.js';

const letter = aLetter('a:1', { agent_version: '2.0.0', died_at: '2026-01-02T00:00:00.000Z' });
const success = (at: string, over: object = {}) => ({ at, agent: 'ann', version: '2.0.0', schema: 's1', ...over });
const tallies = new Tallies();
tallies.add(letter);
const groupOf = (facts: CapabilityFacts) => groupTallies(tallies.all, () => facts)[0]!;

it.each<[string, CapabilityFacts, object, string]>([
  ['nothing worked yet', { schemas: [] }, { what: 'never_completed' }, "no task of 'build' is known to have completed"],
  [
    'it worked on another version',
    { schemas: [], success: success('2026-01-02T00:00:00.000Z', { version: '1.0.0' }) },
    { what: 'version', version: '1.0.0', versions: ['2.0.0'] },
    "'build' last completed on version 1.0.0; these tasks died on 2.0.0",
  ],
  [
    'its schema changed',
    { schemas: ['s2'], success: success('2026-01-02T00:00:00.000Z') },
    { what: 'schema' },
    "the schema of 'build' has changed since its last success",
  ],
  [
    'it works again',
    { schemas: [], success: success('2026-01-03T00:00:00.000Z') },
    { what: 'completed_since', at: '2026-01-03T00:00:00.000Z', version: '2.0.0' },
    "a task of 'build' completed after these failures, at 2026-01-03T00:00:00.000Z on version 2.0.0",
  ],
  [
    'it has not worked since',
    { schemas: [], success: success('2026-01-01T00:00:00.000Z') },
    { what: 'not_completed_since', at: '2026-01-01T00:00:00.000Z' },
    "no task of 'build' has completed since 2026-01-01T00:00:00.000Z",
  ],
  [
    'its breaker is open',
    { schemas: [], success: success('2026-01-02T00:00:00.000Z'), breaker: 'open' },
    { what: 'breaker', state: 'open' },
    "the circuit breaker of 'build' is open",
  ],
])('reports as text and as data that %s', (_name, facts, change, sentence) => {
  const { changed, changes } = groupOf(facts);
  expect(changes).toEqual([{ capability: 'build', ...change }]);
  expect(changed).toEqual([sentence]);
});
