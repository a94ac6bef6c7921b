// What a scenario uses to finish its work in this version, and to check the result.
import { applyEntries, type StreamOptions } from 'muster';
import { eventually } from '../../support/eventually.js';
import type { RecordedScenario } from '../recording.js';
import { BEFORE_0_7 } from '../releases.js';
import { Stage, type StageDeps } from './stage.js';

const RESULT_MS = 90_000;

export class AfterUpgrade extends Stage {
  readonly recorded: RecordedScenario;
  /** The commit that recorded the scenario, as in the name of its folder. */
  readonly release: string;

  constructor(deps: Omit<StageDeps, 'notes'>, recorded: RecordedScenario, release: string) {
    super({ ...deps, notes: { ...recorded.notes } });
    this.recorded = recorded;
    this.release = release;
  }

  /** Whether the recording is of a release up to 0.6.0. */
  get isBefore07(): boolean {
    return BEFORE_0_7.includes(this.release);
  }

  /** The effect that names the idempotency key of an interrupted call. Its repetition must have the same key. */
  get recordedKey(): string {
    return this.recorded.effects.find((name) => name.startsWith('key '))!;
  }

  result(id = this.id): Promise<unknown> {
    return this.client.result(id, { timeoutMs: RESULT_MS });
  }

  /** `effects`: exactly what may run after the upgrade, in order. Anything else would be a repetition. */
  async completes(result: unknown, effects: readonly string[]): Promise<void> {
    expect({ result: await this.result(), effects: this.effects }).toEqual({ result, effects });
    if (this.recorded.workflow !== undefined)
      expect(await this.client.workflows.getState(this.id)).toMatchObject({ status: 'completed' });
  }

  /** Checks that each of these steps is in the timeline once, in this order. */
  async hasSteps(names: readonly string[]): Promise<void> {
    const steps = (await this.timeline()).map(({ name }) => name);
    expect(steps.filter((name) => name !== undefined && names.includes(name))).toEqual(names);
  }

  /** The chunks that a reader of the main task's stream has at its end. */
  async chunks(options?: StreamOptions): Promise<unknown[]> {
    const entries = [];
    for await (const entry of this.client.stream(this.id, options)) entries.push(entry);
    return applyEntries(entries).map(({ data }) => data);
  }

  /** Waits until a task is held with this remedy. Resolves to its question, and the approval that continues it. */
  async untilHeld(remedy: string, id = this.id) {
    const find = async () =>
      Object.entries((await this.client.approvals()).find(({ task }) => task === id)?.questions ?? {}).find(
        ([, question]) => question.includes('began at defaults 0.2') && question.includes(remedy),
      );
    const [key, question] = (await eventually(find, Boolean))!;
    await this.untilStatus('suspended', id);
    return { question, release: () => this.client.approve(id, { key }) };
  }

  /** Replays the dead letter of a task. */
  async replay(task = this.id): Promise<void> {
    const { body } = await this.http.ask('POST /api/v1/dead-letters/replay', { body: { select: { task } } });
    expect(body).toMatchObject({ redriven: 1, refused: [] });
  }

  /** Checks that operators see the question of the main task. */
  async isAsking(question: string): Promise<void> {
    const waiting = (await this.client.approvals()).filter(({ task }) => task === this.id);
    expect(JSON.stringify(waiting)).toContain(question);
  }
}
