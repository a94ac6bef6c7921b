// What a restore or a fork at a step would do. It applies their own checks, and changes nothing.
import { MusterError } from '../../../base/errors/muster-error.js';
import type { CoreInstance } from '../../instance.js';
import { WorkflowNotFound } from './errors.js';
import { type Forker, readOriginal, specOf } from './fork.js';
import { ForkHistory } from './fork-history.js';
import { isInternal, placeOf } from './history.js';
import { findStep, type RestorePoint, requireRestorable } from './restore.js';
import type { StoredWorkflow } from './store.js';
import { findWorkflow, statusOf } from './view.js';

/** The readable names of the steps that would run again, or why it would be refused. */
export type Preview = { readonly again: string[] } | { readonly refused: string };

export async function previewRewind(instance: CoreInstance, id: string, step: number, forker: Forker) {
  const { ports, modules } = instance;
  const [history, task] = await Promise.all([findWorkflow(ports.workflows, id), ports.tasks.find(id)]);
  if (history === undefined) throw WorkflowNotFound(id);
  const isBeingUndone = history.undo !== undefined && statusOf(history, task) === 'failed';
  const finding = findStep(instance, history, step, 'The step');
  const preview = async (check: (point: RestorePoint) => unknown): Promise<Preview> => {
    try {
      const point = await finding;
      await check(point);
      const again = stepsAgain(history, point, isBeingUndone).map(({ name, label }) =>
        modules.stepNames.readableName(name, label),
      );
      return { again: [...new Set(again)] };
    } catch (error) {
      if (!(error instanceof MusterError) || error.retryable) throw error;
      return { refused: error.message };
    }
  };
  return {
    restore: await preview(() => requireRestorable(history, task)),
    fork: await preview(async (point) => {
      const original = await readOriginal(instance, id, forker);
      new ForkHistory(instance, id, { original: history, point, name: undefined, isBeingUndone, by: forker.identity });
      await specOf(instance, original, { workflow: id, step });
    }),
  };
}

/** In the order of the history: the steps after the point, and earlier ones that were undone or depend on such a step. */
function stepsAgain({ doing }: StoredWorkflow, { to, progress, undone }: RestorePoint, isBeingUndone: boolean) {
  const { steps, waits, retries, compensation, repeats } = progress;
  const outdated = new Set([
    ...compensation.outdated,
    ...(compensation.renewsKeys && compensation.awaitsReplay ? compensation.later : []),
  ]);
  const ended = [
    ...undone.filter(({ name }) => !steps.has(name)),
    ...[...steps.values()].filter(({ name, undo }) => outdated.has(name) || (isBeingUndone && undo)),
    ...progress.after(to),
  ].sort((a, b) => placeOf(a) - placeOf(b));
  const begun = [...repeats.dropped.keys(), ...waits.keys(), ...retries.keys(), ...Object.keys(doing)];
  const open = begun.filter((name) => !steps.has(name)).map((name) => ({ name, label: waits.get(name)?.label }));
  return [...ended, ...open].filter(({ name }) => !isInternal(name) && progress.roleOf(name) !== 'bookkeeping');
}
