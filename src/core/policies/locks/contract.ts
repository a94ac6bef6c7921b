// Schemas of lock names, holders and waiters.
import { z } from 'zod';
import { NAME_PATTERN, show } from '../../../base/names.js';

/** Any single-line string. Unpaired surrogates are excluded, because UTF-8 cannot encode them. */
const ID_PATTERN = /^[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}]{1,200}$/u;

export interface Resource {
  readonly type: string;
  readonly id: string;
}

/** Splits 'env:production' into type and id. The id may contain colons. Returns undefined for an invalid lock name. */
export function readResource(lock: unknown): Resource | undefined {
  if (typeof lock !== 'string') return undefined;
  const colon = lock.indexOf(':');
  const [type, id] = [lock.slice(0, Math.max(0, colon)), lock.slice(colon + 1)];
  return NAME_PATTERN.test(type) && ID_PATTERN.test(id) ? { type, id } : undefined;
}

export const lockName = z
  .string({ error: (issue) => `${show(issue.input)} ${NO_NAME}` })
  .refine((text) => readResource(text) !== undefined, { error: (issue) => `${show(issue.input)} ${NO_NAME}` })
  .meta({
    description:
      "'<type>:<id>', such as env:production. The type is a name, and the id is any string of 1 to 200 characters.",
  });
const NO_NAME =
  "is not a valid lock name: use '<type>:<id>', such as 'env:production', where the type is a name and the id is a string of 1 to 200 characters";

export const lockModes = ['exclusive', 'shared'] as const;
export const lockMode = z.enum(lockModes);
/** An exclusive lock has one holder, and a shared lock may have several. */
export type LockMode = z.infer<typeof lockMode>;

const party = {
  agent: z.string().meta({ description: 'The agent, or the name of the client.' }),
  instance: z.string().meta({ description: 'The instance id of the process.' }),
  task: z.string().optional().meta({ description: 'The task whose handler requested the lock.' }),
};

/** A lock in `muster lock show --json` and in the API. */
export const lock = z.strictObject({
  /** The name, as `<type>:<id>`. */
  lock: z.string(),
  /** The type in the name. */
  resource_type: z.string(),
  /** The id in the name. */
  resource_id: z.string(),
  /** The mode in which it is held. */
  lock_mode: lockMode,
  holders: z
    .array(
      z.strictObject({
        ...party,
        token: z.number().meta({ description: 'The fencing token, which increases with every grant.' }),
        since: z.string(),
        ends_at: z.string().optional().meta({ description: 'When the lock expires unless the holder extends it.' }),
      }),
    )
    .meta({ description: 'The first 100 holders. Only a shared lock has more than one.' }),
  waiting: z.int().meta({ description: 'Number of waiters.' }),
  line: z
    .array(z.strictObject({ ...party, lock_mode: lockMode, since: z.string() }))
    .meta({ description: 'The first 100 waiters, in queue order.' }),
});
export type Lock = Readonly<z.infer<typeof lock>>;
