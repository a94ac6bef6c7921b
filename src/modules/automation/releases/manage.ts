// Promotes and rolls back releases, and records that in the journal.
import type { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { releaseName } from '../../../base/names.js';
import { isoTime } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../../core/instance.js';
import { type JournalAction, recorded } from '../../../core/journal/record.js';
import { capabilityOf } from '../../../core/policies/breakers/rules.js';
import { takersOf, takesNewWork } from '../../../core/policies/releases/rules.js';
import type { PromotionScope, ReleaseRecord } from '../../../core/policies/releases/store.js';
import { promotion, type Release, type rollbackOptions } from './contract.js';
import { ReleaseNotFound } from './errors.js';
import { type Note, noteText } from './note.js';
import { readSnapshot } from './read.js';

type Deps = Pick<CoreInstance, 'ports' | 'emitter'>;

export async function promoteRelease(
  deps: Deps,
  name: string,
  given: z.input<typeof promotion>,
  actor: string,
): Promise<Release> {
  validate(releaseName, name, 'The release');
  const { percent, rollback_if: rollbackIf, capability } = validate(promotion, given, 'The promotion');
  if (rollbackIf !== undefined && (percent === 0 || percent === 100))
    throw InvalidInput('The promotion', 'only a canary is rolled back automatically. Give it 1 to 99 percent');
  if (
    rollbackIf !== undefined &&
    (rollbackIf.max_extra_failures ?? rollbackIf.max_duration_ratio ?? rollbackIf.max_cost_ratio) === undefined
  )
    throw InvalidInput('The rule for a rollback', 'it needs a limit on failures, duration or cost');
  const since = await deps.ports.schedules.now();
  const act = { actor, action: 'release.promote', object: name };
  // A release that is unknown becomes current anyway when its first agent joins, so the name is probably mistyped.
  return setShare(deps, act, { percent, note: { since, rollbackIf }, capability, mayBeNew: percent < 100 });
}

export async function rollBackRelease(
  deps: Deps,
  name: string,
  actor: string,
  { reason, capability }: z.input<typeof rollbackOptions>,
): Promise<Release> {
  validate(releaseName, name, 'The release');
  const { ports } = deps;
  const [since, records, agents] = await Promise.all([ports.schedules.now(), ports.releases.all(), ports.agents.all()]);
  const services = servicesOf(records, name, capability);
  const relieved = services.flatMap((service) =>
    service.capabilities.filter(
      (each) =>
        !takesNewWork(service, each) ||
        takersOf(each, agents, records).some((other) => other !== service && other?.percent !== 0),
    ),
  );
  const why = reason === undefined ? {} : { reason };
  const note = { since, rolledBack: { by: actor, at: isoTime(since), ...why } };
  const act = { actor, action: 'release.rollback', object: name, ...why };
  const release = await setShare(deps, act, { percent: 0, note, capability, relieved });
  await closeAgentBreakers(deps, services, actor);
  return release;
}

/** An agent that returns on the earlier release under its id would find its breaker open. */
async function closeAgentBreakers({ ports }: Deps, services: readonly ReleaseRecord[], by: string): Promise<void> {
  for (const { name, state } of await ports.breakers.list()) {
    const { capability = '', agent } = capabilityOf(name) ?? {};
    const service = services.find(({ capabilities }) => capabilities.includes(capability));
    // With a reason, an operator has opened it.
    if (service === undefined || agent === undefined || state?.reason !== undefined) continue;
    await ports.breakers.close(name, { by, reason: `release ${service.name} was rolled back` });
  }
}

const servicesOf = <S extends Pick<ReleaseRecord, 'name' | 'capabilities'>>(
  all: readonly S[],
  name: string,
  capability: string | undefined,
): S[] =>
  all.filter((each) => each.name === name && (capability === undefined || each.capabilities.includes(capability)));

interface NewShare extends PromotionScope {
  readonly percent: number;
  readonly note: Note;
  readonly mayBeNew?: boolean;
}

async function setShare(
  { ports, emitter }: Deps,
  act: JournalAction,
  { percent, note, mayBeNew, ...scope }: NewShare,
): Promise<Release> {
  const name = act.object;
  const { capability } = scope;
  const set = async (): Promise<number | undefined> => {
    const records = await ports.releases.all();
    const [before] = servicesOf(records, name, capability);
    if (before === undefined && !mayBeNew) {
      if (!records.some((each) => each.name === name)) throw ReleaseNotFound(name);
      throw InvalidInput(
        'The capability',
        `release '${name}' has not offered '${capability}'. Run 'muster release show ${name}'`,
      );
    }
    await ports.releases.promote(name, percent, noteText(note), scope);
    emitter.emit('release.changed', { release: name, percent, by: act.actor });
    return before?.percent;
  };
  await recorded(ports, act, set, (before) => ({
    ...(before !== undefined && { before: { percent: before } }),
    after: { percent, ...note.rollbackIf, ...(capability && { capability }) },
  }));
  const { releases, services } = await readSnapshot(ports);
  return servicesOf(capability === undefined ? releases : services, name, capability)[0]!;
}
