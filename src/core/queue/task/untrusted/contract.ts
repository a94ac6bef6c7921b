// The mark on work that came from outside the fleet, or that has read such work. See docs/guides/untrusted.md.

import { z } from 'zod';
import { name, taskId } from '../../../../base/names.js';

const MAX_SOURCE_CHARS = 200;
/** untrusted/untrusted.lua has the same limit. */
const MAX_VIA = 8;

export const untrustedSource = z
  .string()
  .min(1)
  .max(MAX_SOURCE_CHARS)
  .meta({ description: "Where it came from, such as 'webhook:pr'." });

export const untrusted = z
  .object({
    source: untrustedSource,
    read_by: name.optional().meta({
      description:
        'The capability whose handler or model has read the outside text. Any other one runs the work only after an approval, unless it accepts such work.',
    }),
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

/** The option `untrusted` of a capability. */
export const untrustedOption = z.enum([...untrustedGuard.options, 'allow']);

/** The mark for work from `source`, such as 'webhook:pr', 'a2a:<caller>', 'mcp:<caller>' or 'remote:<agent>'. */
export const untrustedFrom = (source: string): Untrusted => ({
  source: source.slice(0, MAX_SOURCE_CHARS) || 'unknown',
});

/** The mark once the handler of `capability`, or its model, has read the text. */
export const readBy = (capability: string, mark: Untrusted): Untrusted => ({ ...mark, read_by: capability });

/** The mark of a running handler of `capability` that reads data with this mark. It has asked for the data itself. */
export const acquiredBy = (capability: string, mark: Untrusted): Untrusted =>
  mark.read_by === undefined ? mark : readBy(capability, mark);

/** The mark to keep of several: the first that has been read, or else the first. keep-mark.lua has the same rule. */
export const strictest = (marks: readonly (Untrusted | undefined)[]): Untrusted | undefined =>
  marks.find((mark) => mark?.read_by !== undefined) ?? marks.find(Boolean);

export const isStricter = (mark: Untrusted, than: Untrusted | undefined): boolean => strictest([than, mark]) !== than;

/** The prefix of the source of a chat's turns. */
export const CHAT_SOURCE = 'chat:';

/** The source with which a capability that calls a remote agent marks its own tasks. */
export const remoteSource = (capability: string): string => `remote:${capability}`;

/** The mark that task `id` passes on to what it submits, and to the readers of its result. */
export function passedOn(id: string, { via = [], omitted = 0, ...mark }: Untrusted): Untrusted {
  const chain = [...via, id];
  if (chain.length <= MAX_VIA) return { ...mark, via: chain, ...(omitted > 0 && { omitted }) };
  return { ...mark, via: [chain[0]!, ...chain.slice(2)], omitted: omitted + 1 };
}

/** The mark that the reader of a task's result or record gets. */
export const markOfResult = (task: { readonly id: string; readonly untrusted?: Untrusted | undefined }) =>
  task.untrusted && passedOn(task.id, task.untrusted);
