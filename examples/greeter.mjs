import { agent, capability } from 'muster';
import { z } from 'zod';

// `muster agent run` starts what is exported; then: muster submit greet --input '{"name": "you"}' --wait
const greet = capability('greet', { input: z.object({ name: z.string() }), output: z.string() });

export default agent(
  'greeter',
  greet.handle(({ name }) => `Hello, ${name}!`),
);
