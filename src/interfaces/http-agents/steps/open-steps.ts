// Restores the list of open steps from a turn that states only its changes.
//
// Invariant: the cached list is what the agent had open in the cached turn, without inputs and outcomes. A change
// replaces or removes a whole step, so the changes since a turn also apply to the list of any later turn.

import type { Instance } from '../../../app/instance.js';
import { Cache, stringBytes } from '../../../base/cache.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MAX_CACHED_MS } from '../../../core/tasks/cached.js';
import type { StepRole } from '../../../core/workflows/histories/contract.js';
import type { AttemptRef } from '../agents.js';
import { type Command, MAX_OPEN_STEPS, type TurnRequest } from './contract.js';

const LIMITS = { maxBytes: 32 * 1024 * 1024, maxAgeMs: MAX_CACHED_MS };
/** The objects of a parsed command. */
const COMMAND_BYTES = 256;

interface Listed {
  readonly command: Command;
  readonly role: StepRole | undefined;
  readonly bytes: number;
  /** Orders the steps by their beginning. */
  readonly position: number;
}

const caches = new WeakMap<Instance, Cache<OpenSteps>>();

export class OpenSteps {
  readonly #steps = new Map<string, Listed>();
  #turn = 0;
  #revision = 0;
  #bytes = 0;
  #begun = 0;

  /** undefined: this process does not know the turn to which the request refers. Throws INVALID_INPUT. */
  static of(instance: Instance, attempt: AttemptRef, request: TurnRequest): OpenSteps | undefined {
    const { turn, since = 0, end } = request;
    const cache = caches.getOrInsertComputed(instance, () => new Cache(instance.ports.clock, LIMITS));
    const key = `${attempt.token} ${attempt.task}`;
    const open = since === 0 ? new OpenSteps() : cache.get(key);
    if (open === undefined || open.turn < since || open.turn > turn) return undefined;
    cache.take(key);
    open.#apply(request);
    if (request.since !== undefined && end === undefined) cache.set(key, open, open.#bytes);
    return open;
  }

  /** The turn that has last changed the list. */
  get turn(): number {
    return this.#turn;
  }

  /** How many requests have changed the list. */
  get revision(): number {
    return this.#revision;
  }

  get size(): number {
    return this.#steps.size;
  }

  get names(): Iterable<string> {
    return this.#steps.keys();
  }

  get(name: string): Command | undefined {
    return this.#steps.get(name)?.command;
  }

  /** These steps in the order in which they began, with the values that the request has. */
  list(request: TurnRequest, names = this.names): Command[] {
    const whole = new Map(request.steps.map((command) => [command.name, command]));
    return Array.from(names, (name) => this.#steps.get(name)!)
      .sort((a, b) => a.position - b.position)
      .map(({ command }) => whole.get(command.name) ?? command);
  }

  /** The roles of these steps, and those that the request has. */
  roles({ roles, listed_roles: listed }: TurnRequest, steps: readonly Command[]): TurnRequest['roles'] {
    if (listed === undefined) return roles;
    const known = steps.map(({ name }) => [name, this.#steps.get(name)!.role]).filter(([, role]) => role !== undefined);
    return { ...Object.fromEntries(known), ...listed };
  }

  #apply({ turn, steps, closed = [], roles, listed_roles }: TurnRequest): void {
    const given = new Map(Object.entries(listed_roles ?? roles ?? {}));
    this.#turn = turn;
    this.#revision += 1;
    for (const name of closed) {
      this.#bytes -= this.#steps.get(name)?.bytes ?? 0;
      this.#steps.delete(name);
    }
    for (const command of steps.map(withoutValue)) {
      const before = this.#steps.get(command.name);
      const bytes = COMMAND_BYTES + stringBytes(JSON.stringify(command));
      this.#bytes += bytes - (before?.bytes ?? 0);
      const position = before?.position ?? this.#begun++;
      this.#steps.set(command.name, { command, role: given.get(command.name), bytes, position });
    }
    if (this.size > MAX_OPEN_STEPS) throw InvalidInput('The turn', `more than ${MAX_OPEN_STEPS} steps are open`);
  }
}

function withoutValue(command: Command): Command {
  if (command.kind === 'step' && command.outcome !== undefined)
    return { ...command, outcome: undefined, deferred: true };
  if (command.kind === 'task' && command.task.parameters !== undefined)
    return { ...command, task: { ...command.task, parameters: undefined }, deferred: true };
  return command;
}
