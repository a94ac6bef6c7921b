/**
 * Runs private servers in containers, on machines that have Docker or Podman but not the servers.
 * The `docker run` process stays in the foreground under the guard (guard.ts), which removes the container by its name.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { containerEnvironment, type Launch, searchPath } from './guard.js';

const ENGINES = ['docker', 'podman'] as const;
// Without a running engine, its client waits for a long time on some systems.
const ENGINE_TIMEOUT_MS = 3_000;

// The same tags as in deploy/, so that a laptop and a cluster run the same servers.
export const IMAGES = {
  rabbitmq: 'docker.io/library/rabbitmq:4.4-management',
  redis: 'docker.io/library/redis:8-alpine',
  postgres: 'docker.io/library/postgres:17.6-alpine',
};

/** The first container engine that responds. An installed client is not enough. */
export async function findEngine(): Promise<string | undefined> {
  for (const engine of ENGINES) {
    const answered = await new Promise<boolean>((resolve) => {
      execFile(engine, ['info'], { timeout: ENGINE_TIMEOUT_MS, killSignal: 'SIGKILL' }, (error) => resolve(!error));
    });
    if (answered) return engine;
  }
  return undefined;
}

export interface ContainerPlan {
  readonly name: string;
  readonly engine: string;
  readonly image: string;
  /** Pairs of a loopback port of this machine and a port in the container. */
  readonly publish: readonly (readonly [number, number])[];
  readonly mount: readonly [host: string, inside: string];
  readonly env: Readonly<Record<string, string>>;
  readonly command: readonly string[];
}

export function containerLaunch(plan: ContainerPlan): Launch {
  // A new name each time: at a restart, the engine may still be removing the old container.
  const name = `muster-${plan.name}-${randomBytes(4).toString('hex')}`;
  const args = [
    'run',
    '--rm',
    '--name',
    name,
    // The data files belong to the current user, who can then remove them without root.
    '--user',
    `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`,
    ...(plan.engine === 'podman' ? ['--userns', 'keep-id'] : []),
    ...plan.publish.flatMap(([outside, inside]) => ['--publish', `127.0.0.1:${outside}:${inside}`]),
    '--volume',
    `${plan.mount[0]}:${plan.mount[1]}:Z`,
    // Only the names. Values are passed in the environment, since every user of the machine can read command lines.
    ...Object.keys(plan.env).flatMap((variable) => ['--env', variable]),
    plan.image,
    ...plan.command,
  ];
  return {
    name: plan.name,
    command: plan.engine,
    args,
    env: { PATH: searchPath(), ...containerEnvironment(), ...plan.env },
    polite: true,
    container: { engine: plan.engine, name },
  };
}
