// What a scenario uses to reach its state in the release.
import type { SubmitOptions } from 'muster';
import { eventually } from '../../support/eventually.js';
import { Stage, type StageDeps } from './stage.js';

export class BeforeUpgrade extends Stage {
  constructor(deps: Omit<StageDeps, 'notes'>) {
    super({ ...deps, notes: {} });
  }

  /** Submits the main task of the scenario. */
  async start(capability: string, options: SubmitOptions = {}): Promise<void> {
    this.notes.id = (await this.client.submit(capability, { scenario: this.scenario }, options)).id;
  }

  async startUntilSuspended(capability: string, options: SubmitOptions = {}): Promise<void> {
    await this.start(capability, options);
    await this.untilStatus('suspended');
  }

  /** Waits until the main task is suspended for an approval. */
  async untilAsking(): Promise<void> {
    await eventually(
      () => this.client.approvals(),
      (approvals) => approvals.some(({ task }) => task === this.id),
    );
  }

  /** Waits until a task is dead, and its dead letter can be replayed. */
  async untilDead(id = this.id): Promise<void> {
    await this.world.until('letter.kept', { letter: `${id}:1` });
  }

  /** Returns Redis to its state before `changes`, and waits for the recovery from PostgreSQL. */
  async loseInRedis(changes: () => Promise<void>): Promise<void> {
    // Release 0.2.0 lacks this path.
    const { loadSnapshot, takeSnapshot } = await import('../../modules/storage/recovery/snapshots.js');
    const recovered = () => eventually(() => this.client.instance.ports.recovery!.isComplete(), Boolean);
    await recovered();
    const before = await takeSnapshot(this.world);
    await changes();
    await loadSnapshot(this.world, before);
    await recovered();
  }

  /** Waits until the timeline has `count` entries of this name. */
  async untilStep(name: string, count = 1): Promise<void> {
    await eventually(
      () => this.timeline(),
      (timeline) => timeline.filter((step) => step.name === name).length >= count,
    );
  }

  /** Waits until the task of a job exists and has this status. Resolves to its id. */
  async untilJob(name: string, status: string): Promise<string> {
    const job = JSON.stringify(this.job(name)).slice(0, -1);
    const find = async () =>
      (await this.client.tasks({ limit: 1000 })).find((task) => JSON.stringify(task.parameters)?.startsWith(job));
    return (await eventually(find, (task) => task?.status === status))!.id;
  }
}
