import { agent, capability } from 'muster';
import { z } from 'zod';

const countWords = capability('count-words', {
  description: 'Counts the words of a text.',
  input: z.object({ text: z.string() }),
  output: z.object({ words: z.int() }),
  expose: ['mcp'],
});

export default agent(
  'counter',
  countWords.handle(({ text }) => ({ words: text.match(/\S+/g)?.length ?? 0 })),
);
