// client.releases: lists releases, shifts new work between them, and moves their pinned work.

import { checkOptions } from '../../../base/validation/options.js';
import type { CoreInstance } from '../../../core/instance.js';
import type { MoveReport, Release, ReleaseDetails } from './contract.js';
import { promoteRelease, rollBackRelease } from './manage.js';
import { moveRelease } from './move.js';
import { readRelease, readReleases } from './read.js';
import { type Requester, remoteChecker } from './remote-checker.js';

export interface PromoteOptions {
  /** Changes only the service that offers this capability. Default: all services of the release. */
  readonly capability?: string;
  /** Its share of new work. 100 (default) makes it the current release, 1 to 99 a canary, and 0 holds it back. */
  readonly percent?: number;
  /** When a manager rolls the canary back. Default: never. */
  readonly rollbackIf?: {
    /** By how many percentage points its share of failed requests may exceed the current release's. */
    readonly maxExtraFailures?: number;
    /** The most that its median duration may be, divided by the current release's. */
    readonly maxDurationRatio?: number;
    /** The most that its mean cost per request may be, divided by the current release's. */
    readonly maxCostRatio?: number;
    /** How many requests both releases must have finished before they are judged. Default: 20. */
    readonly minRequests?: number;
  };
}

export interface MoveOptions {
  /** Default: the current release of each capability. */
  readonly to?: string;
  /** Only these tasks, with their compensation and their children. */
  readonly ids?: readonly string[];
  /** Moves tasks without a check. The value is the reason, which the journal records. */
  readonly force?: string;
  /** Checks the tasks, and moves none. */
  readonly dryRun?: boolean;
  /** Stops the move. The tasks that have moved stay on their new release. */
  readonly signal?: AbortSignal;
}

/** The releases of the fleet's code, as `client.releases`. See docs/guides/releases.md. */
export class Releases {
  readonly #instance: CoreInstance;
  readonly #client: Requester & { readonly identity: string };

  /** Use client.releases. */
  constructor(instance: CoreInstance, client: Requester & { readonly identity: string }) {
    this.#instance = instance;
    this.#client = client;
  }

  /** Lists the releases, newest first, with their agents and unfinished work. */
  list(): Promise<readonly Release[]> {
    return readReleases(this.#instance.ports);
  }

  /** Returns one release. A canary is compared with the current release. Rejects with RELEASE_NOT_FOUND. */
  get(name: string): Promise<ReleaseDetails> {
    return readRelease(this.#instance.ports, name);
  }

  /** Sets a release's share of new work. Below 100 percent, it need not have had an agent yet. */
  async promote(name: string, options: PromoteOptions = {}): Promise<Release> {
    checkOptions('releases.promote', options, { percent: true, rollbackIf: true, capability: true });
    const { percent, rollbackIf: rule, capability } = options;
    const limits = { maxExtraFailures: true, maxDurationRatio: true, maxCostRatio: true, minRequests: true } as const;
    if (rule !== undefined) checkOptions("the rule 'rollbackIf'", rule, limits);
    const rollback_if = rule && {
      max_extra_failures: rule.maxExtraFailures,
      max_duration_ratio: rule.maxDurationRatio,
      max_cost_ratio: rule.maxCostRatio,
      min_requests: rule.minRequests,
    };
    return promoteRelease(this.#instance, name, { percent, rollback_if, capability }, this.#client.identity);
  }

  /** Gives new work to the release before this one again. Its pinned tasks stay. Rejects with RELEASE_NOT_FOUND. */
  async rollback(
    name: string,
    options: { readonly reason?: string; readonly capability?: string } = {},
  ): Promise<Release> {
    checkOptions('releases.rollback', options, { reason: true, capability: true });
    return rollBackRelease(this.#instance, name, this.#client.identity, options);
  }

  /** Moves the pinned tasks that provably fit the code of another release, and gives the reason why each other stays. */
  async move(name: string, options: MoveOptions = {}): Promise<MoveReport> {
    checkOptions('releases.move', options, { to: true, ids: true, force: true, dryRun: true, signal: true });
    const { to, ids, force, dryRun, signal } = options;
    const by = { actor: this.#client.identity, checker: remoteChecker(this.#client, signal), signal };
    return moveRelease(this.#instance, name, { to, ids: ids && [...ids], force, dry_run: dryRun }, by);
  }
}
