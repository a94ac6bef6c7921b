// A minimal agent, so that a new fleet can run a task before its users have written any agents.

import { capability } from 'muster';
import { z } from 'zod';

export const greetContract = capability('greet', {
  input: z.object({ name: z.string().min(1).max(200).default('world') }),
  output: z.string(),
  description: 'Returns a greeting, to verify that the fleet works',
  costEstimate: 'nothing',
  tags: ['first-steps'],
});

export const greet = greetContract.handle(({ name }) => `Hello, ${name}!`);
