import { agent, capability } from 'muster';
import { z } from 'zod';

const resize = capability('resize', {
  input: z.object({ image: z.string(), width: z.number() }),
  output: z.object({ file: z.string() }),
  timeoutMs: 60_000,
});
const resizing = resize.handle(({ image, width }) => ({ file: image.replace('.png', `-${width}.png`) }));

await agent('resizer', resizing, { concurrency: 4 }).start();
console.log('resizer is ready');
