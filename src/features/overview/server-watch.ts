// A manager service that logs degraded servers, so that operators notice them without running a check.
import { repeat, type Service } from '../../base/async/service.js';
import type { Instance } from '../instance.js';
import { serverProblems } from './servers.js';

const CHECK_MS = 60_000;

/** Reports each problem once, and again if it returns. */
export function serverWatch({ ports, config, emitter }: Instance): Service {
  let known = new Set<string>();
  const turn = async (signal: AbortSignal): Promise<void> => {
    const problems = await serverProblems(ports.overviews, config);
    if (signal.aborted) return;
    for (const { check, cause, effect, next } of problems)
      if (!known.has(cause)) emitter.emit('server.degraded', { check, cause, effect, next });
    known = new Set(problems.map(({ cause }) => cause));
  };
  return repeat('servers', turn, { clock: ports.clock, emitter, everyMs: CHECK_MS });
}
