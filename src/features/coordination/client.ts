// client.coordination: agents that wait for each other, and work that is split, joined and merged. Patterns do the same from a YAML file.
import type { Calls } from '../../base/calls.js';
import { digestOf } from '../../base/digest.js';
import { checkJson } from '../../base/encode-json.js';
import { InvalidInput } from '../../base/errors.js';
import { identity, joinTaskId } from '../../base/names.js';
import { checkOptions } from '../../base/options.js';
import { validate } from '../../base/validate.js';
import type { Instance } from '../instance.js';
import { MERGES, type Merge } from '../patterns/contract.js';
import { merge } from '../patterns/merge.js';
import type { RunHandle } from '../tasks/client.js';
import type { FailureRule, RunSpec } from '../tasks/contract.js';
import { IdempotencyConflict } from '../tasks/errors.js';
import type { Votes } from '../votes/client.js';
import { announceEnded } from '../votes/closer.js';
import { voteSpec } from '../votes/contract.js';

export interface SyncOptions {
  /** Who can arrive: ids of agents, or names of people and programs as in the journal. At most 100, and the same in each call. */
  readonly parties: readonly string[];
  /** How many of them have to be there. Default: all. */
  readonly atLeast?: number;
  /** How long it waits for them. Default: 5 minutes. */
  readonly timeoutMs?: number;
}

export interface SplitOptions {
  /** Submits a task of this capability that gets the results of all parts from context.dependencies(). */
  readonly join?: string;
  /** The input of that task. */
  readonly input?: unknown;
  /** What happens to it if a part fails: 'fail' (default), 'skip' or 'continue'. */
  readonly onFailure?: FailureRule;
}

export interface Split {
  /** The id of the run. */
  readonly run: string;
  /** The ids of the parts, in the order of their inputs. */
  readonly parts: readonly string[];
  /** The id of the task that joins them. */
  readonly join?: string;
}

interface CoordinationParts {
  /** Who arrives at sync points. */
  readonly identity: string;
  readonly votes: Votes;
  readonly calls: Calls;
  readonly run: (spec: RunSpec) => Promise<RunHandle>;
}

const MOST_PARTS = 10_000;

export class Coordination {
  readonly #instance: Instance;
  readonly #parts: CoordinationParts;

  /** Use client.coordination. */
  constructor(instance: Instance, parts: CoordinationParts) {
    this.#instance = instance;
    this.#parts = parts;
  }

  /**
   * Arrives at a sync point, and waits until enough parties are there. Whoever comes first creates it. Resolves to who has arrived;
   * undefined: too few came in time. A name can be used once within MUSTER_RETENTION_MS.
   */
  async sync(name: string, options: SyncOptions): Promise<readonly string[] | undefined> {
    checkOptions('coordination.sync', options, { parties: true, atLeast: true, timeoutMs: true });
    if (typeof name !== 'string' || name === '') throw InvalidInput('The sync point', 'its name is no text');
    if (!Array.isArray(options?.parties) || options.parties.length === 0)
      throw InvalidInput('The sync point', "list the agents and clients that can arrive in 'parties'");
    const { parties, atLeast = parties.length, timeoutMs = 300_000 } = options;
    if (!(Number.isInteger(atLeast) && atLeast >= 1 && atLeast <= parties.length))
      throw InvalidInput('The sync point', `'atLeast' is no number from 1 to ${parties.length}, the number of parties`);
    const { ports, emitter } = this.#instance;
    // A vote that is approved once enough parties have said yes.
    const id = `sync-${digestOf([name]).slice(0, 40)}`;
    const thousandths = Math.floor((atLeast * 1000) / parties.length);
    const { voters } = validate(
      voteSpec,
      { question: `sync point ${name}`, voters: [...parties], timeout_ms: timeoutMs },
      'The sync point',
    );
    const arrival = { name: 'coordination.sync', content: [name, voters, atLeast], by: this.#parts.identity };
    await this.#parts.calls.once(arrival, async ({ by }) => {
      const opened = await ports.votes.open({
        ...{ id, question: `sync point ${name}`, voters, quorum: 'threshold', thousandths, timeoutMs },
        openedBy: by,
        digest: digestOf([name, voters, atLeast]),
      });
      if (opened === 'conflict') throw IdempotencyConflict(name);
      if (opened === 'opened')
        emitter.emit('coordination.sync.created', { sync: name, parties: voters, at_least: atLeast });
      const cast = await ports.votes.cast(id, validate(identity, by, 'The party'), { choice: 'yes' });
      if (cast.outcome === 'stranger')
        throw InvalidInput('The sync point', `'${by}' is none of its parties: ${voters.join(', ')}`);
      if (cast.outcome === 'counted' && cast.ended !== undefined) {
        announceEnded(this.#instance, cast.ended);
        const arrived = (await ports.votes.ballots(cast.ended)).map(({ voter }) => voter);
        emitter.emit('coordination.sync.ready', { sync: name, arrived });
      }
    });
    const { decision, ballots = [] } = await this.#parts.votes.result(id);
    return decision === 'approved' ? ballots.map(({ voter }) => voter) : undefined;
  }

  /** Submits a task for each input, as one run, and with `join` one that waits for all of them. */
  async split(capability: string, inputs: readonly unknown[], options: SplitOptions = {}): Promise<Split> {
    checkOptions('coordination.split', options, { join: true, input: true, onFailure: true });
    if (!Array.isArray(inputs) || inputs.length === 0 || inputs.length > MOST_PARTS)
      throw InvalidInput('The inputs of split()', `they are no list of 1 to ${MOST_PARTS}`);
    const { join, input = {}, onFailure = 'fail' } = options;
    const parts = inputs.map((parameters, i) => ({ key: `part-${i + 1}`, capability, parameters }));
    const joining = { key: 'join', capability: join, parameters: input, after: parts.map(({ key }) => key) };
    const tasks = [...parts, ...(join === undefined ? [] : [{ ...joining, on_failure: onFailure }])];
    checkJson({ tasks }, 'The run');
    const call = { name: 'coordination.split', content: tasks, by: this.#parts.identity, isAwaited: true };
    const run = await this.#parts.calls.once(call, async ({ key }) => {
      const { id } = await this.#parts.run({ tasks, ...(key !== undefined && { idempotency_key: key }) } as RunSpec);
      const { emitter } = this.#instance;
      emitter.emit('coordination.split.created', { run: id, capability, parts: parts.length });
      if (join !== undefined)
        emitter.emit('coordination.join.created', { run: id, task: joinTaskId(id, joining.key), capability: join });
      return id;
    });
    const ids = parts.map(({ key }) => joinTaskId(run, key));
    return join === undefined ? { run, parts: ids } : { run, parts: ids, join: joinTaskId(run, joining.key) };
  }

  /** Makes one result of several, as merge() does, and says so in an event. */
  merge(results: readonly unknown[], how: Merge = 'combine'): unknown {
    if (!MERGES.includes(how)) throw InvalidInput('The way to merge', `it is none of ${MERGES.join(', ')}`);
    const merged = merge(results, how);
    this.#instance.emitter.emit('coordination.merge.completed', { strategy: how, results: results.length });
    return merged;
  }
}
