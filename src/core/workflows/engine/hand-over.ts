// Hands a task over to another agent when its own agent stops. From then on no code starts at the top level, and the
// attempt ends once the running steps are recorded, so that none is interrupted and runs twice.

import { afterMicrotasks } from '../../../base/async/event-loop.js';
import { reportFailure } from '../../../base/async/service.js';
import { BEGUN } from '../../queue/task/rules/reserved-keys.js';
import { offers } from '../../registry/contract.js';
import type { Host } from './host.js';
import type { Step } from './step.js';

/** If no other agent can continue a task, its steps still start for this part of the grace period, so it may finish. */
const ALONE_SHARE = 1 / 6;

/** Whether the attempt must end before it starts more code. Never rejects. */
async function mustHandOver({ id, stop, agent, capability, message, client }: Host): Promise<boolean> {
  if (stop === undefined) return false;
  const { ports, emitter } = client.instance;
  try {
    // No other agent may run a handler with a single attempt, so it continues for as long as it can.
    const task = await ports.tasks.observe({ id, keys: [BEGUN] });
    if (task.outcome === 'seen' && task.values[0] !== undefined) return false;
    if (stop.elapsedMs >= stop.graceMs * ALONE_SHARE) return true;
    if (message.assigned_to !== undefined) return false;
    const agents = await ports.agents.all();
    const release = agents.find(({ agent_id: id }) => id === agent)?.release;
    return agents.some(
      (other) =>
        other.agent_id !== agent &&
        other.status !== 'offline' &&
        !other.draining &&
        (release === undefined || other.release === release) &&
        (message.requires ?? []).every((tag) => other.tags.includes(tag)) &&
        offers(other, capability),
    );
  } catch (error) {
    reportFailure(emitter, 'find an agent to hand over to', error);
    return true;
  }
}

/** For a task that runs one piece of code at a time: call it before each. Rejects with SUSPENDED. */
export async function handOverIfDue(host: Host): Promise<void> {
  if (await mustHandOver(host)) throw host.suspend({ kind: 'handed_back' });
}

export interface HandOverDeps {
  readonly host: Host;
  /** No completion is recorded, and the task is not suspended, until the decision has been made. */
  readonly deciding: (decision: Promise<void>) => void;
  readonly start: (step: Step) => void;
  readonly onWithheld: (step: Step) => void;
}

export class HandOver {
  /** A step was withheld, so the attempt ends as soon as it is idle. */
  isDue = false;
  readonly #deps: HandOverDeps;
  readonly #withheld: Step[] = [];
  #undecided: Step[] | undefined;

  constructor(deps: HandOverDeps) {
    this.#deps = deps;
  }

  /**
   * Starts or withholds a top-level step of a stopping agent. Steps that begin together share one decision, so that a
   * time limit does not run while the code that it limits is withheld. Waits alone start, since they run no code.
   */
  admit(step: Step): void {
    if (this.#undecided !== undefined) return void this.#undecided.push(step);
    this.#undecided = [step];
    this.#deps.deciding(this.#decide(this.#undecided));
  }

  /** Whether code must be left to the next agent. */
  async withholds(): Promise<boolean> {
    if (!this.isDue && (await mustHandOver(this.#deps.host))) this.isDue = true;
    return this.isDue;
  }

  /** The code has returned or thrown, so no other agent may reach these steps. */
  startWithheld(): void {
    for (const step of this.#withheld.splice(0)) this.#deps.start(step);
  }

  async #decide(steps: readonly Step[]): Promise<void> {
    await new Promise<void>(afterMicrotasks);
    this.#undecided = undefined;
    const isWithheld = steps.some(({ kind }) => kind === 'step') && (await this.withholds());
    if (isWithheld) this.#withheld.push(...steps);
    for (const step of steps) (isWithheld ? this.#deps.onWithheld : this.#deps.start)(step);
  }
}
