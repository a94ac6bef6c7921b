// Records the tenants of dead letters that version 0.1 indexed without them.
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import { tenantIn } from '../../../core/queue/dead-letters/letter.js';
import { type LetterDeps, readBodies } from '../find.js';

type Deps = Pick<LetterDeps, 'bus' | 'clock' | 'random' | 'tasks' | 'letters'>;

/** Resolves to the number of dead letters whose tenants remain unknown, because their messages cannot be read now. */
export async function attributeLetters(deps: Deps): Promise<number> {
  const ofTasks: DeadLetter[] = [];
  for await (const page of deps.letters.unattributed()) {
    ofTasks.push(...page.filter(({ task }) => task !== undefined));
    await deps.letters.keep(page.filter(({ task }) => task === undefined));
  }
  const read: DeadLetter[] = [];
  // In one call, so that each queue is read at most once.
  await readBodies(deps, ofTasks, ({ letter, body }) => {
    if (body !== undefined) read.push({ ...letter, tenant: tenantIn(body) });
  });
  await deps.letters.keep(read);
  return ofTasks.length - read.length;
}
