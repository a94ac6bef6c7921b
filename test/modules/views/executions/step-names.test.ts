import { readableName } from '../../../../src/integrations/ai/history/model-steps.js';

it.each([
  ['model 1', 'model call 1'],
  ['model 1.2', 'model call 2'],
  ['model 2.3', 'conversation 2: model call 3'],
  ['tool search 1.2/1', 'tool: search'],
  ['approve refund 1/2', 'approve: refund'],
  ['tool belt 1', 'tool belt 1'],
])('shows the step %s as %s', (stored, shown) => expect(readableName(stored)).toBe(shown));
