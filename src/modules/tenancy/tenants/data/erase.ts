// Erases a tenant, or counts what that would delete.

import { inBackground, repeat } from '../../../../base/async/service.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { ERASE_ACTION } from '../../../../core/journal/chain.js';
import type { TenantHost } from '../ports.js';
import { type Erasure, noCounts, type Problem } from './contract.js';
import type { TenantData } from './redis-store.js';
import { dataOf, type Visitor } from './visit.js';
import { walkTenant } from './walk.js';

export interface EraseOptions {
  readonly dryRun: boolean;
  readonly actor: string;
  readonly actorLabel?: string | undefined;
  readonly onProgress?: ((erasure: Erasure) => void) | undefined;
}

/** Work in progress can add data during a walk, so an erasure ends with a walk that finds nothing. */
const MAX_WALKS = 4;
const SAVE_MS = 1000;
/** An erasure that has not saved its progress for this long has lost its process. */
const STALLED_MS = 15_000;

export interface Started {
  /** As it was at the start. */
  readonly erasure: Erasure;
  /** A failure is reported among its `problems`. Rejects only if that could not be recorded. */
  readonly ended: Promise<Erasure>;
}

/** Safe to repeat after an interruption, and to run concurrently. */
export async function startErasure(instance: TenantHost, tenant: string, options: EraseOptions): Promise<Started> {
  const { ports, emitter } = instance;
  const { dryRun, actor, actorLabel } = options;
  const [store] = dataOf(instance);
  const now = async (): Promise<string> => new Date(await ports.schedules.now()).toISOString();
  // A recovery would bring back what it has not reached yet.
  await ports.recovery?.completed();
  const at = await now();
  const erasure: Erasure = {
    tenant,
    dry_run: dryRun,
    status: 'running',
    counts: noCounts(),
    problems: [],
    started_at: at,
    updated_at: at,
  };
  const save = async (): Promise<void> => {
    erasure.updated_at = await now();
    await store.saveErasure(erasure);
  };
  const record = async (outcome: string, details?: object): Promise<void> => {
    const entry = { actor, action: ERASE_ACTION, object: tenant, outcome };
    if (dryRun) return;
    const { at } = await ports.journal.append({ ...entry, details: { ...details, actor_label: actorLabel } });
    if (outcome === 'done')
      for (const recovery of ports.recoveries ?? []) await recovery.markErased(tenant, Date.parse(at));
  };
  // First, since the journal accepts an erased decision only together with this entry.
  await record('begun');
  await save();
  const run = async (): Promise<Erasure> => {
    const saver = repeat('erasure', save, { clock: ports.clock, emitter, everyMs: SAVE_MS, stopWaits: true });
    void saver.start();
    const problems = await walkUntilClean(instance, erasure, options);
    await saver.stop();
    Object.assign(erasure, { problems, status: problems.length === 0 ? 'completed' : 'incomplete' });
    await record(problems.length === 0 ? 'done' : 'incomplete', { counts: erasure.counts });
    await save();
    return erasure;
  };
  return { erasure: structuredClone(erasure), ended: run() };
}

async function walkUntilClean(instance: TenantHost, erasure: Erasure, options: EraseOptions): Promise<Problem[]> {
  const { dryRun, actor, onProgress } = options;
  const problems: Problem[] = [];
  let total = 0;
  const visitor: Visitor = {
    purpose: dryRun ? 'count' : 'erase',
    actor,
    async found(kind, { count, erase }) {
      instance.ending.throwIfAborted();
      if (!dryRun) await erase?.();
      erasure.counts[kind] = (erasure.counts[kind] ?? 0) + count;
      total += count;
      onProgress?.(erasure);
    },
    problem: (problem) => void problems.push(problem),
  };
  try {
    for (let walks = 1; walks <= MAX_WALKS; walks++) {
      const before = total;
      const tasks = await walkTenant(instance, erasure.tenant, visitor);
      if (dryRun || problems.length > 0 || (tasks === 0 && total === before)) return problems;
    }
    problems.push({
      what: 'The tenant keeps getting new data',
      next: 'Stop the programs that submit its tasks or use its credentials, and repeat this',
    });
  } catch (error) {
    problems.push({ what: errorMessage(error), next: 'Repeat this, which continues where it stopped' });
  }
  return problems;
}

/** Starts an erasure in this process, unless one is running in any. */
export async function eraseInBackground(instance: TenantHost, tenant: string, options: EraseOptions): Promise<Erasure> {
  const last = await findErasure(dataOf(instance)[0], tenant, options.dryRun, await instance.ports.schedules.now());
  if (last?.status === 'running') return last;
  const { erasure, ended } = await startErasure(instance, tenant, options);
  inBackground(instance.emitter, 'erase a tenant', ended);
  return erasure;
}

/** `now`: on the store's clock. */
export async function findErasure(
  store: TenantData,
  tenant: string,
  dryRun: boolean,
  now: number,
): Promise<Erasure | undefined> {
  const erasure = await store.findErasure(tenant, dryRun);
  if (erasure?.status !== 'running' || now - Date.parse(erasure.updated_at) < STALLED_MS) return erasure;
  const problem = {
    what: 'The process that ran it has stopped',
    next: 'Repeat this, which continues where it stopped',
  };
  return { ...erasure, status: 'incomplete', problems: [problem] };
}
