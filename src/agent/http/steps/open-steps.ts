// Restores the list of open steps from a turn that states only its changes.
//
// Invariant: the cached list is what the agent had open in the cached turn, without inputs and outcomes. A change
// replaces or removes a whole step, so the changes since a turn also apply to the list of any later turn.
import { Cache, stringBytes } from '../../../base/cache.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import type { Instance } from '../../../features/instance.js';
import type { AttemptRef } from '../agents.js';
import { type Command, MAX_OPEN_STEPS, type TurnRequest } from './contract.js';

const LIMITS = { maxBytes: 32 * 1024 * 1024, maxAgeMs: 600_000 };
/** The objects of a parsed command. */
const COMMAND_BYTES = 256;

interface Listed {
  readonly turn: number;
  readonly steps: Map<string, { readonly command: Command; readonly bytes: number }>;
}

const caches = new WeakMap<Instance, Cache<Listed>>();

/** undefined: this process does not know the turn to which the request refers. Throws INVALID_INPUT. */
export function openSteps(instance: Instance, attempt: AttemptRef, request: TurnRequest): Command[] | undefined {
  const { turn, since, steps: changed, closed = [], end } = request;
  if (since === undefined) return changed;
  const cache = caches.get(instance) ?? new Cache(instance.ports.clock, LIMITS);
  caches.set(instance, cache);
  const key = `${attempt.token} ${attempt.task}`;
  const known = since === 0 ? { turn: 0, steps: new Map() as Listed['steps'] } : cache.get(key);
  if (known === undefined || known.turn < since || known.turn > turn) return undefined;
  cache.take(key);
  const { steps } = known;
  for (const name of closed) steps.delete(name);
  for (const command of changed.map(withoutValue))
    steps.set(command.name, { command, bytes: COMMAND_BYTES + stringBytes(JSON.stringify(command)) });
  if (steps.size > MAX_OPEN_STEPS) throw InvalidInput('The turn', `more than ${MAX_OPEN_STEPS} steps are open`);
  const listed = [...steps.values()];
  const bytes = listed.reduce((sum, each) => sum + each.bytes, 0);
  if (end === undefined) cache.set(key, { turn, steps }, bytes);
  const whole = new Map(changed.map((command) => [command.name, command]));
  return listed.map(({ command }) => whole.get(command.name) ?? command);
}

function withoutValue(command: Command): Command {
  if (command.kind === 'step' && command.outcome !== undefined)
    return { ...command, outcome: undefined, deferred: true };
  if (command.kind === 'task' && command.task.parameters !== undefined)
    return { ...command, task: { ...command.task, parameters: undefined }, deferred: true };
  return command;
}
