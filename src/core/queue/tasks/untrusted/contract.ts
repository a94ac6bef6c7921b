// The mark on work that came from outside the fleet, or that has read such work. See docs/guides/untrusted.md.

import { z } from 'zod';
import { taskId } from '../../../../base/names.js';

const MAX_SOURCE_CHARS = 200;
/** redis/lua/untrusted.lua has the same limit. */
const MAX_VIA = 8;

export const untrustedSource = z
  .string()
  .min(1)
  .max(MAX_SOURCE_CHARS)
  .meta({ description: "Where it came from, such as 'webhook:pr'." });

export const untrusted = z
  .object({
    source: untrustedSource,
    via: z.array(taskId).max(MAX_VIA).optional().meta({
      description: 'The tasks that passed the mark on, oldest first. In a longer chain, the first and the last seven.',
    }),
    omitted: z.int().min(1).optional().meta({ description: 'The number of tasks that `via` omits after its first.' }),
  })
  .meta({ description: 'Set if the work came from outside the fleet, or has read such work.' });
export type Untrusted = z.infer<typeof untrusted>;

export const untrustedGuard = z.enum(['ask', 'refuse']).meta({
  description: "What happens to an untrusted task. 'ask': it waits for a person's approval. 'refuse': it fails.",
});
export type UntrustedGuard = z.infer<typeof untrustedGuard>;

/** The mark for work from `source`, such as 'webhook:pr', 'a2a:<caller>', 'mcp:<caller>' or 'remote:<agent>'. */
export const untrustedFrom = (source: string): Untrusted => ({
  source: source.slice(0, MAX_SOURCE_CHARS) || 'unknown',
});

/** The source with which a capability that calls a remote agent marks its own tasks. */
export const remoteSource = (capability: string): string => `remote:${capability}`;

/** The mark that task `id` passes on to what it submits, and to the readers of its result. */
export function passedOn(id: string, { source, via = [], omitted = 0 }: Untrusted): Untrusted {
  const chain = [...via, id];
  if (chain.length <= MAX_VIA) return { source, via: chain, ...(omitted > 0 && { omitted }) };
  return { source, via: [chain[0]!, ...chain.slice(2)], omitted: omitted + 1 };
}

/** The mark that the reader of a task's result or record gets. */
export const markOfResult = (task: { readonly id: string; readonly untrusted?: Untrusted | undefined }) =>
  task.untrusted && passedOn(task.id, task.untrusted);
