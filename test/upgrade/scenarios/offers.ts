// The capabilities that run the scenarios. Few are shared by all scenarios, because each capability has its own queues.
import { type Context, capability, type Offer, patterns, workflow } from 'muster';
import { chatOffer } from './chats.js';
import { graphOffers } from './graphs.js';
import { scenarioNamed } from './index.js';
import type { Job, Scenario, Script } from './scenario.js';
import { codingOffer } from './workspaces.js';

export interface Effect {
  readonly scenario: string;
  readonly name: string;
}

export type Offers = {
  /** Offered until the fleet is killed. Tasks of `work` complete immediately. */
  readonly main: readonly Offer[];
  /**
   * Offered briefly after the fleet was killed: its tasks complete, and no workflow or handler sees that before the
   * upgrade.
   */
  readonly meanwhile: readonly Offer[];
  /** Their tasks stay in RabbitMQ until the upgrade. */
  readonly queued: readonly Offer[];
};

/** Each step that hangs holds a slot. */
export const AGENT_OPTIONS = { concurrency: 50 };

export function offersOf(
  version: 'release' | 'current',
  onEffect: (effect: Effect) => void,
  directory: string,
  scenarios: readonly Scenario[] = [],
): Offers {
  const scriptOf = (scenario: string): Script => {
    const effect = (name: string): string => {
      onEffect({ scenario, name });
      return `${name} done`;
    };
    return {
      effect,
      async hangs(name) {
        const result = effect(name);
        return version === 'current' ? result : new Promise<never>(() => undefined);
      },
      fails(name, retryAfterMs) {
        const result = effect(name);
        if (version === 'current') return result;
        throw Object.assign(new Error(`${name} is broken`), { code: 'BROKEN' }, retryAfterMs && { retryAfterMs });
      },
      job: (name, before) => ({ scenario, name, ...(before && { before }) }),
    };
  };
  // Failures that scenarios cause on purpose must not open a breaker.
  const define = (name: string) => capability(name, { breaker: false });
  const offer = (name: string, run: (job: Job, context: Context) => unknown): Offer =>
    define(name).handle(run as never);
  const worker = (name: string): Offer =>
    offer(name, (job) => scriptOf(job.scenario)[job.before ?? 'effect'](job.name, job.retryAfterMs));
  const flows = workflow(define('flow'), (input, flow) => {
    const { scenario } = input as unknown as Job;
    return scenarioNamed(scenario).workflow!(flow, scriptOf(scenario)) as never;
  });
  const handlers = offer('handler', ({ scenario }, context) =>
    scenarioNamed(scenario).handler!(context, scriptOf(scenario)),
  );
  const guarded = capability('guarded', { untrusted: 'ask' }).handle((input) => {
    const { scenario, name } = input as unknown as Job;
    return scriptOf(scenario).effect(name);
  });
  return {
    main: [
      flows,
      handlers,
      worker('work'),
      worker('paused'),
      patterns(),
      ...graphOffers(scriptOf),
      chatOffer(scriptOf),
      codingOffer(directory),
      ...scenarios.flatMap(({ offers }) => offers?.(scriptOf) ?? []),
    ],
    meanwhile: [worker('meanwhile')],
    queued: [worker('queued'), worker('packed'), guarded],
  };
}
