// The fallback to memory, when no servers are configured and the program did not ask for memory.
//
// Invariant: the fallback never loses work silently. A process that looks deployed refuses it, and any other process
// fails if it ends with unfinished work.
import { InvalidConfig } from '../../base/errors/errors.js';
import { type Config, fromEnvironment } from '../../base/process/config.js';
import type { Cancel } from '../../base/time/clock.js';
import type { MemoryWorld } from '../memory-stores.js';
import type { LogLevel } from '../telemetry/log.js';

const OTHER_ADDRESSES = ['MUSTER_POSTGRES_URL', 'MUSTER_OUTBOX_URL', 'MUSTER_MANAGEMENT_URL'] as const;
const USE_SERVERS = "run 'npx muster up' in this folder, or set AMQP_URL and REDIS_URL";

/** Throws INVALID_CONFIG if the process is meant to have servers. */
export function checkFallback(config: Config): void {
  const reason = reasonForServers(config);
  if (reason === undefined) return;
  throw InvalidConfig(
    `AMQP_URL and REDIS_URL are not set, and ${reason} forbids running in memory: set both URLs, ` +
      "or for development run 'npx muster up' in this folder. If work may be lost on exit, pass { memory: true }",
  );
}

function reasonForServers(config: Config): string | undefined {
  if (config.MUSTER_REQUIRE_SERVERS === 'true') return 'MUSTER_REQUIRE_SERVERS=true';
  if (fromEnvironment('NODE_ENV') === 'production') return 'NODE_ENV=production';
  if (fromEnvironment('KUBERNETES_SERVICE_HOST') !== undefined) return 'Kubernetes (KUBERNETES_SERVICE_HOST)';
  return OTHER_ADDRESSES.find((name) => config[name] !== undefined);
}

let hasReported = false;

/** Once per process. */
export function reportFallback(level: LogLevel): void {
  if (hasReported || level === 'silent') return;
  hasReported = true;
  process.stderr.write(
    'muster: in memory: state is not shared with other processes, and is lost on exit. ' +
      `Next: ${USE_SERVERS}; use connect({ memory: true }) to silence this warning.\n`,
  );
}

const watched = new Map<MemoryWorld, Cancel>();

/** Makes the process fail if the world has unfinished work when the process exits, or at endFallback(). */
export function watchFallback(world: MemoryWorld): void {
  if (watched.has(world)) return;
  const onExit = (): void => {
    if (reportLoss(world)) failProcess();
  };
  process.on('exit', onExit);
  watched.set(world, () => process.off('exit', onExit));
}

/** Call when the last user of a world has closed. */
export function endFallback(world: MemoryWorld): void {
  const unwatch = watched.get(world);
  if (unwatch === undefined) return;
  unwatch();
  watched.delete(world);
  // On exit, since the program may still call process.exit(0).
  if (reportLoss(world) && !process.listeners('exit').includes(failProcess)) process.on('exit', failProcess);
}

function failProcess(): void {
  process.exitCode ||= 1;
}

/** Returns whether any work is lost. */
function reportLoss(world: MemoryWorld): boolean {
  const lost = world.unfinishedWork();
  if (lost === undefined) return false;
  process.stderr.write(
    `muster: unfinished work is lost, because it was only in memory: ${lost}. ` +
      `Next: wait for the results, or ${USE_SERVERS}; use connect({ memory: true }) if the loss is intended.\n`,
  );
  return true;
}
