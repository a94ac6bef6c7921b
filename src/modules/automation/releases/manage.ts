// Promotes and rolls back releases, and records that in the journal.
import type { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { releaseName } from '../../../base/names.js';
import { isoTime } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import { type JournalAction, recorded } from '../../../core/queue/journal/record.js';
import { promotion, type Release } from './contract.js';
import { ReleaseNotFound } from './errors.js';
import { type Note, noteText } from './note.js';
import type { ReleaseHost } from './ports.js';
import { readReleases } from './read.js';

type Deps = Pick<ReleaseHost, 'ports'>;

export async function promoteRelease(
  deps: Deps,
  name: string,
  given: z.input<typeof promotion>,
  actor: string,
): Promise<Release> {
  validate(releaseName, name, 'The release');
  const { percent, rollback_if: rollbackIf } = validate(promotion, given, 'The promotion');
  if (rollbackIf !== undefined && (percent === 0 || percent === 100))
    throw InvalidInput('The promotion', 'only a canary is rolled back automatically. Give it 1 to 99 percent');
  if (
    rollbackIf !== undefined &&
    (rollbackIf.max_extra_failures ?? rollbackIf.max_duration_ratio ?? rollbackIf.max_cost_ratio) === undefined
  )
    throw InvalidInput('The rule for a rollback', 'it needs a limit on failures, duration or cost');
  const since = await deps.ports.schedules.now();
  // A release that is unknown becomes current anyway when its first agent joins, so the name is probably mistyped.
  return setShare(
    deps,
    { actor, action: 'release.promote', object: name },
    percent,
    { since, rollbackIf },
    percent < 100,
  );
}

export async function rollBackRelease(deps: Deps, name: string, actor: string, reason?: string): Promise<Release> {
  validate(releaseName, name, 'The release');
  const since = await deps.ports.schedules.now();
  const why = reason === undefined ? {} : { reason };
  const note = { since, rolledBack: { by: actor, at: isoTime(since), ...why } };
  return setShare(deps, { actor, action: 'release.rollback', object: name, ...why }, 0, note, false);
}

async function setShare(
  { ports }: Deps,
  act: JournalAction,
  percent: number,
  note: Note,
  mayBeNew: boolean,
): Promise<Release> {
  const name = act.object;
  const set = async (): Promise<number | undefined> => {
    const before = (await ports.releases.all()).find((each) => each.name === name);
    if (before === undefined && !mayBeNew) throw ReleaseNotFound(name);
    await ports.releases.promote(name, percent, noteText(note));
    return before?.percent;
  };
  await recorded(ports, act, set, (before) => ({
    ...(before !== undefined && { before: { percent: before } }),
    after: { percent, ...note.rollbackIf },
  }));
  return (await readReleases(ports)).find((each) => each.name === name)!;
}
