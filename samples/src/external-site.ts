// A site that the project's own commands deploy, check and roll back. Invariant: if the last stored release is
// confirmed, the host serves it. `#makeLive` is the only code that changes the host or the record.
import { setTimeout as delay } from 'node:timers/promises';
import { agentVariables, ReferenceFailure } from 'muster/repositories';
import type { Command } from './project/defaults.js';
import { type Deployment, textsOf } from './project/deployment.js';
import { failureOf, runIn } from './project/shell.js';
import { type ExternalRelease, lastConfirmed } from './site-store.js';

const RETRY_MS = 500;
const REQUEST_MS = 10_000;
/** A site that is already live needs no time to start. */
const CHECK_MS = 2_000;
const CHECK_MANUALLY = 'Check what is live, and repair it manually.';

/** The values of the variables that the operator passes on. Throws `PROJECT_INVALID` if one is not set. */
export function passedVariables({ env }: Deployment): Record<string, string> {
  const values = agentVariables((name) => env.includes(name));
  const unset = env.filter((name) => values[name] === undefined);
  if (unset.length === 0) return values;
  throw new ReferenceFailure('PROJECT_INVALID', {
    why: `The release's commands need the variables that \`env\` in MUSTER_PROJECTS listed for it, but the agent has no ${unset.join(', ')}.`,
    effect: 'No command was run.',
    next: 'Set them for the agent, or correct `env` and deploy again.',
  });
}

interface Switch {
  /** The release that is being deployed or withdrawn. It has the current configuration. */
  readonly latest: ExternalRelease;
  /** The release that is to be live. Undefined: whatever preceded the first release. */
  readonly target: ExternalRelease | undefined;
  /** Runs in the checkout of `latest`, instead of the `deploy` of `target`. */
  readonly rollback?: Command | undefined;
}

interface Setback {
  readonly stage: 'command' | 'health';
  readonly why: string;
}

export class ExternalSite {
  /** The confirmed releases, oldest first, and then those that are in doubt. */
  releases: readonly ExternalRelease[];
  readonly #save: (releases: readonly ExternalRelease[]) => Promise<void>;

  constructor(releases: readonly ExternalRelease[], save: (releases: readonly ExternalRelease[]) => Promise<void>) {
    this.releases = releases;
    this.#save = save;
  }

  /** Throws `DEPLOY_FAILED` or `RELEASE_BROKEN`, after trying to bring back the earlier release. */
  async deploy(wanted: ExternalRelease, signal: AbortSignal): Promise<void> {
    const isUndoable = this.releases.every(({ id, unconfirmed }) => !unconfirmed && id !== wanted.id);
    const release = { ...wanted, isUndoable };
    const setback = await this.#makeLive({ latest: release, target: release }, signal);
    if (setback === undefined) return;
    // A command that has failed may have changed nothing.
    const hasRun = setback.stage === 'health';
    const problem = await this.#withdraw({ ...release, isUndoable: isUndoable && hasRun }, signal);
    const earlier = lastConfirmed(this.releases);
    const restored =
      earlier === undefined
        ? 'The rollback command succeeded; this agent knows no earlier release to check.'
        : `The earlier release, commit ${earlier.commit}, is live again and healthy.`;
    throw new ReferenceFailure(hasRun ? 'RELEASE_BROKEN' : 'DEPLOY_FAILED', {
      why: hasRun ? `The new release is not healthy: ${setback.why}` : `The deploy command ${setback.why}`,
      effect: problem ?? restored,
      next: problem === undefined ? 'Fix the cause and deploy again.' : CHECK_MANUALLY,
    });
  }

  /** Why the latest release is not healthy, or undefined if it is. */
  problem(signal: AbortSignal): Promise<string | undefined> {
    return health(this.releases.at(-1)!, CHECK_MS, signal);
  }

  /** Throws `REPAIR_FAILED`. */
  async rollBack(signal: AbortSignal): Promise<void> {
    const why = await this.#withdraw(this.releases.at(-1)!, signal);
    if (why !== undefined)
      throw new ReferenceFailure('REPAIR_FAILED', { why, effect: 'The site may be broken.', next: CHECK_MANUALLY });
  }

  /** Returns to the last confirmed release before `latest`. Returns a sentence if that did not succeed. */
  async #withdraw(latest: ExternalRelease, signal: AbortSignal): Promise<string | undefined> {
    const earlier = lastConfirmed(this.releases.filter(({ id }) => id !== latest.id));
    const rollback = latest.isUndoable ? latest.deployment.rollback : undefined;
    if (rollback === undefined && earlier === undefined)
      return 'Nothing was rolled back, since this agent knows no earlier release.';
    // The operator may have renamed or revoked a variable since.
    const { env } = latest.deployment;
    const target = earlier && { ...earlier, isUndoable: false, deployment: { ...earlier.deployment, env } };
    const setback = await this.#makeLive({ latest, target, rollback }, signal);
    if (setback === undefined) return undefined;
    return setback.stage === 'command'
      ? `The rollback failed: ${setback.why}`
      : `The rollback ran, but the site is still not healthy: ${setback.why}`;
  }

  /** Stores the doubt, runs one command, checks the health, and only then confirms the target and discards the rest. */
  async #makeLive({ latest, target, rollback }: Switch, signal: AbortSignal): Promise<Setback | undefined> {
    // A missing variable stops the command before anything is in doubt.
    passedVariables(latest.deployment);
    // Earlier attempts of the same task are in doubt too.
    const all = [...this.releases.filter(({ home }) => home !== latest.home), latest];
    await this.#keep(all.map((each) => (each.id === latest.id ? inDoubt(each) : each)));
    const confirmed = this.releases.filter(({ id, unconfirmed }) => !unconfirmed && id !== target?.id);

    const failed = await (rollback === undefined
      ? run(target!, target!.deployment.deploy, target === latest ? confirmed.at(-1) : latest, signal)
      : run(latest, rollback, target, signal));
    if (failed !== undefined) return { stage: 'command', why: failed };
    for (const checked of target === undefined ? [] : healthChecks(target, latest)) {
      const why = await health(checked, checked.deployment.healthMs, signal);
      if (why !== undefined) return { stage: 'health', why };
    }
    await this.#keep(target === undefined ? [] : [...confirmed, target]);
    return undefined;
  }

  async #keep(releases: readonly ExternalRelease[]): Promise<void> {
    await this.#save(releases);
    this.releases = releases;
  }
}

const inDoubt = (release: ExternalRelease): ExternalRelease => ({ ...release, unconfirmed: true, isUndoable: false });

/** The target, and the target with the current `health` if that differs: the project may have moved to another host. */
function healthChecks(target: ExternalRelease, { deployment }: ExternalRelease): ExternalRelease[] {
  const isSame = textsOf(target.deployment)?.health === textsOf(deployment)?.health;
  return isSame ? [target] : [target, { ...target, deployment }];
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
  return failureOf(command, { ...ran, output }).replace(/(?<![.!?])$/, '.');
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
