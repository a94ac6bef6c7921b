// Runs the stages of a recovery under a lease. Each step is idempotent and the progress is stored, so another process
// continues the pass if this one dies.

import { inBackground, repeat } from '../../../base/async/service.js';
import { pausesWork, STAGES } from '../../../core/ports/recovery/contract.js';
import type { PassProgress } from '../../../core/ports/recovery/store.js';
import { RUN_STAGE, type StageDeps } from './stages.js';

const LEASE_MS = 4000;

export interface PassDeps extends Omit<StageDeps, 'state'> {
  readonly isManager: boolean;
  /** Otherwise it stops once work may continue. */
  readonly runsAll: boolean;
}

/** Returns early if another process holds the pass, or Redis loses data again. */
export async function runPass(deps: PassDeps): Promise<void> {
  const { instance, store, partition, isManager } = deps;
  const { id, ports, emitter } = instance;
  // First, so that a process never takes the lease if it cannot use the database, or may not write the configuration.
  const { pass, stage } = await store.checkWithDatabase(isManager);
  // The manager's lease may be lost too. Without one, a replay would not wait for the restored dead letters.
  if (isManager && store.known?.loss !== undefined)
    inBackground(emitter, 'beat', ports.agents.beat(id, instance.config.MUSTER_LEASE_MS));
  if (stage === 'configuration' && partition === 0 && !isManager) await ports.configuration!.restore();
  const hold = (progress?: PassProgress): Promise<boolean> => store.hold(pass, id, LEASE_MS, progress);
  if (!(await hold())) return;
  const options = { clock: ports.clock, emitter, everyMs: LEASE_MS / 4, startsWithWait: true, stopWaits: true };
  const renewal = repeat('recovery', async () => void (await hold()), options);
  void renewal.start();
  try {
    await runStages(deps, hold);
  } finally {
    await renewal.stop();
    await store.hold(pass, id, 0);
  }
}

async function runStages(deps: PassDeps, save: (progress: PassProgress) => Promise<boolean>): Promise<void> {
  const { instance, store, partition, runsAll, signal } = deps;
  for (let state = await store.check(); state.stage !== 'done' && (runsAll || pausesWork(state.stage));) {
    const { stage, loss } = state;
    let checked = state.cursor === '' ? 0 : state.checked;
    for await (const { count, cursor = '' } of RUN_STAGE[stage]({ ...deps, state })) {
      checked += count;
      if (signal.aborted || !(await save({ stage, cursor, checked }))) return;
    }
    const next = STAGES[STAGES.indexOf(stage) + 1] ?? 'done';
    if (signal.aborted || !(await save({ stage: next, cursor: '', checked: 0 }))) return;
    const { pass } = state;
    state = await store.check();
    if (state.pass !== pass) return;
    if (loss !== undefined && pausesWork(stage) && !pausesWork(next))
      instance.emitter.emit('store.recovered', { partition, duration_ms: state.now - loss.at });
  }
}
