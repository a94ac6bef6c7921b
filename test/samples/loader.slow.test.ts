// The CLI declares what it needs of the samples instead of importing them, so the compiler compares the two here.
import * as provided from '../../samples/src/index.js';
import { type Samples, sampleAgentIds, samples } from '../../src/interfaces/cli/samples/load.js';

it('the CLI loads the samples', () => {
  const expected: Samples = provided;
  expect(samples().deployableAgents).toBe(expected.deployableAgents);
  expect(sampleAgentIds()).toEqual([
    'feature-dev',
    'code-review',
    'infrastructure',
    'cicd',
    'documentation',
    'orchestrator',
  ]);
});
