// The part of the task store that ties tasks to releases.
import type { ReadyTask } from '../../queue/task/store-types.js';

export interface Repin {
  readonly id: string;
  /** The release that the task is pinned to now. */
  readonly from: string | undefined;
  /** undefined unpins the task, so that it goes to the current release. */
  readonly to: string | undefined;
  /** The task moves only if it still has this number of attempts. */
  readonly attempt?: number;
}

export interface RepinAnswer {
  /** 'changed': `from` or `attempt` is outdated. */
  readonly outcome: 'moved' | 'running' | 'changed' | 'unknown';
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}

/** Records and changes the release and the version that a task needs. */
export interface PinStore {
  /**
   * Records that the release of the attempt's agent does not accept the input. Resolves to true if another release may,
   * or one that was deployed when the task was accepted. The agent must then decline the task.
   */
  rejectInput(id: string, token: number): Promise<boolean>;
  /**
   * Records the version that a workflow needs, if that is not the current one of its agent. Returns false if the token
   * is stale.
   */
  requireVersion(id: string, token: number, version: string): Promise<boolean>;
  /** Moves a task that is not running to another release. A dead task is then replayed there. */
  repin(request: Repin): Promise<RepinAnswer>;
}
