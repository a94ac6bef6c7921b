// A site that the project's own commands deploy, check and roll back. The agent knows only what those commands report,
// so it claims a rollback only after the command has succeeded and the health check has passed.
import { setTimeout as delay } from 'node:timers/promises';
import { agentVariables } from '../repositories/command.js';
import { ReferenceFailure } from '../repositories/errors.js';
import type { Command } from './project/defaults.js';
import type { Deployment } from './project/deployment.js';
import { invalidProject } from './project/settings.js';
import { failureOf, runIn } from './project/shell.js';
import type { ExternalRelease } from './site-store.js';

const RETRY_MS = 500;
const REQUEST_MS = 10_000;
/** A site that is already live needs no time to start. */
const CHECK_MS = 2_000;

/** The values of the variables that the operator passes on. Throws `PROJECT_INVALID` if one is not set. */
export function passedVariables({ env }: Deployment): Record<string, string> {
  const values = agentVariables((name) => env.includes(name));
  const unset = env.filter((name) => values[name] === undefined);
  if (unset.length > 0) throw invalidProject('`env` in MUSTER_PROJECTS', `the agent has no ${unset.join(', ')}`);
  return values;
}

export class ExternalSite {
  /** The last one was deployed most recently. */
  releases: readonly ExternalRelease[];
  readonly #save: (releases: readonly ExternalRelease[]) => Promise<void>;

  constructor(releases: readonly ExternalRelease[], save: (releases: readonly ExternalRelease[]) => Promise<void>) {
    this.releases = releases;
    this.#save = save;
  }

  /** Throws `DEPLOY_FAILED` or `RELEASE_BROKEN`, after trying to bring back the earlier release. */
  async deploy(release: ExternalRelease, signal: AbortSignal): Promise<void> {
    const confirmed = this.releases.filter(({ id, unconfirmed }) => id !== release.id && !unconfirmed);
    const earlier = confirmed.at(-1);
    const isEarlierLive = earlier === undefined || earlier === this.releases.at(-1);
    // Recorded first, because a command that is interrupted may have deployed it.
    await this.#keep([...confirmed, { ...release, unconfirmed: true }]);
    const failed = await run(release, release.deployment.deploy, earlier, signal);
    const unhealthy = failed === undefined ? await health(release, release.deployment.healthMs, signal) : undefined;
    if (failed === undefined && unhealthy === undefined) return this.#keep([...confirmed, release]);
    // A command such as `kubectl rollout undo` goes back one step, which is right only if exactly one was taken.
    const isOneStep = failed === undefined && isEarlierLive;
    const problem = await this.#restore(isOneStep ? release.deployment.rollback : undefined, signal);
    if (failed !== undefined && earlier === undefined) await this.#keep([]);
    const restored =
      earlier === undefined
        ? 'The rollback command succeeded; this agent knows no earlier release to check.'
        : `The earlier release, commit ${earlier.commit}, is live again and healthy.`;
    throw new ReferenceFailure(failed === undefined ? 'RELEASE_BROKEN' : 'DEPLOY_FAILED', {
      why: failed === undefined ? `The new release is not healthy: ${unhealthy}` : `The deploy command ${failed}`,
      effect: problem ?? restored,
      next: problem === undefined ? 'Fix the cause and deploy again.' : 'Check what is live, and repair it manually.',
    });
  }

  /** Why the latest release is not healthy, or undefined if it is. */
  problem(signal: AbortSignal): Promise<string | undefined> {
    return health(this.releases.at(-1)!, CHECK_MS, signal);
  }

  /** Throws `REPAIR_FAILED`. */
  async rollBack(signal: AbortSignal): Promise<void> {
    const { unconfirmed, deployment } = this.releases.at(-1)!;
    // An unconfirmed release may have changed nothing.
    const isOneStep = !unconfirmed || this.releases.length === 1;
    const problem = await this.#restore(isOneStep ? deployment.rollback : undefined, signal);
    if (problem === undefined) return;
    throw new ReferenceFailure('REPAIR_FAILED', {
      why: problem,
      effect: 'The site may be broken.',
      next: 'Check what is live, and repair it manually.',
    });
  }

  /** Runs `rollback`, or else deploys the earlier release again. Returns a sentence if that did not succeed. */
  async #restore(rollback: Command | undefined, signal: AbortSignal): Promise<string | undefined> {
    const [latest, earlier] = [this.releases.at(-1)!, this.releases.at(-2)];
    if (rollback === undefined && earlier === undefined)
      return 'Nothing was rolled back, since this agent knows no earlier release.';
    const failed =
      rollback === undefined
        ? await run(earlier!, earlier!.deployment.deploy, latest, signal)
        : await run(latest, rollback, earlier, signal);
    if (failed !== undefined) return `The rollback failed: ${failed}`;
    await this.#keep(this.releases.slice(0, -1));
    const unhealthy = earlier && (await health(earlier, earlier.deployment.healthMs, signal));
    return unhealthy && `The rollback ran, but the site is still not healthy: ${unhealthy}`;
  }

  async #keep(releases: readonly ExternalRelease[]): Promise<void> {
    await this.#save(releases);
    this.releases = releases;
  }
}

/** Returns why the command failed, or undefined if it succeeded. */
async function run(
  { shell, deployment }: Pick<ExternalRelease, 'shell' | 'deployment'>,
  command: Command,
  previous: ExternalRelease | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const passed = passedVariables(deployment);
  const env = { ...passed, ...shell.env, DEPLOY_PREVIOUS_COMMIT: previous?.commit ?? '' };
  const ran = await runIn({ ...shell, env }, command, signal);
  if (ran.isOk) return undefined;
  // The output is stored with the task's error. Short values are flags, and would match ordinary text.
  const secrets = Object.values(passed).filter((value) => value.length >= 6);
  const output = secrets.reduce((text, secret) => text.replaceAll(secret, '[redacted]'), ran.output);
  return failureOf(command, { ...ran, output });
}

/** Repeats the check until it passes or `withinMs` has passed. Returns why the last one failed, or undefined. */
async function health(release: ExternalRelease, withinMs: number, signal: AbortSignal): Promise<string | undefined> {
  const { health, healthMs } = release.deployment;
  const shell = { ...release.shell, timeoutMs: healthMs };
  const end = performance.now() + Math.min(withinMs, healthMs);
  for (;;) {
    const problem = await (typeof health === 'string'
      ? request(health, Math.min(REQUEST_MS, healthMs), signal)
      : run({ ...release, shell }, health, undefined, signal));
    if (problem === undefined || performance.now() + RETRY_MS > end) return problem;
    await delay(RETRY_MS, undefined, { signal });
  }
}

async function request(url: string, timeoutMs: number, signal: AbortSignal): Promise<string | undefined> {
  try {
    // A redirect may lead to a sign-in page, which says nothing about the release.
    const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    const response = await fetch(url, { redirect: 'manual', signal: limit });
    await response.body?.cancel();
    return response.ok ? undefined : `${url} responded with status ${response.status}.`;
  } catch (error) {
    signal.throwIfAborted();
    return `${url} did not respond: ${(error as Error).cause ?? error}.`;
  }
}
