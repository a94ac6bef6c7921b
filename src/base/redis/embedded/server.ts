// A Redis server inside this process, on a given clock. It runs the same stores and Lua scripts as a real one, so Muster
// needs no second implementation to run without servers. It has no users, persistence or replicas.
//
// Invariant: given the same clock, random numbers and commands, it gives the same replies.
import { NotSupported } from '../../errors/errors.js';
import type { Clock, Random } from '../../time/clock.js';
import { NO_WRITES, type Script } from '../script.js';
import { arityError, type Command, type Commands, matcher, reads, syntaxError } from './commands/command.js';
import { hashCommands } from './commands/hashes.js';
import { keyCommands } from './commands/keys.js';
import { listCommands } from './commands/lists.js';
import { setCommands } from './commands/sets.js';
import { sortedSetCommands } from './commands/sorted-sets.js';
import { streamCommands } from './commands/streams.js';
import { Keyspace } from './keyspace.js';
import { type Host, Interpreter } from './lua/interpreter.js';
import { type Reply, Status } from './replies.js';

export type Subscriber = (channel: string, message: string) => void;

const DATA_COMMANDS = new Map(
  [keyCommands, hashCommands, setCommands, listCommands, sortedSetCommands, streamCommands].flatMap(Object.entries),
) as ReadonlyMap<string, Command>;

export interface MemoryLimit {
  /** Reported as `maxmemory`, so that the scripts refuse new work near it (../memory.ts). */
  readonly maxBytes: number;
  /** Data outside the server that counts toward the limit. */
  otherBytes(): number;
}

let interpreter: Interpreter | undefined;

export class EmbeddedServer {
  readonly clock: Clock;
  readonly #keyspace: Keyspace;
  readonly #limit: MemoryLimit | undefined;
  readonly #commands = new Map(Object.entries(this.#serverCommands()));
  readonly #channels = new Map<string, Set<Subscriber>>();
  readonly #streamReaders = new Set<() => void>();
  readonly #writingHost: Host;
  readonly #readingHost: Host;
  /** Identifies the server's process in INFO. */
  #starts = 1;
  /** A Clock has no microseconds, but scripts order the records of one ms by them. So each new hash takes one. */
  #micros = 0;
  #countedMs = 0;

  constructor(clock: Clock, random: Random, limit?: MemoryLimit) {
    if (!('WebAssembly' in globalThis))
      throw NotSupported(
        'Memory mode needs WebAssembly, which this process does not have',
        'Start Node without --jitless, or connect to servers',
      );
    this.clock = clock;
    this.#limit = limit;
    this.#keyspace = new Keyspace(random);
    this.#writingHost = { random, call: (words) => this.#dispatch(words, true) };
    this.#readingHost = { random, call: (words) => this.#dispatch(words, false) };
  }

  /** The keys at the current time. */
  get keyspace(): Keyspace {
    this.#keyspace.advanceTo(Math.floor(this.clock.now()));
    return this.#keyspace;
  }

  /** Throws an error reply. */
  execute(words: string[]): Reply {
    this.#keyspace.advanceTo(Math.floor(this.clock.now()));
    return this.#dispatch(words, true);
  }

  /** @internal Throws an error reply. */
  evaluate({ source }: Pick<Script, 'path' | 'source'>, args: string[]): Reply {
    this.#keyspace.advanceTo(Math.floor(this.clock.now()));
    interpreter ??= new Interpreter();
    return interpreter.run(source, args, source.startsWith(NO_WRITES) ? this.#readingHost : this.#writingHost);
  }

  /** The subscriber is called during the command that publishes, and so must not send commands synchronously. */
  subscribe(channel: string, subscriber: Subscriber): void {
    this.#channels.set(channel, (this.#channels.get(channel) ?? new Set<Subscriber>()).add(subscriber));
  }

  unsubscribe(channel: string, subscriber: Subscriber): void {
    const subscribers = this.#channels.get(channel);
    subscribers?.delete(subscriber);
    if (subscribers?.size === 0) this.#channels.delete(channel);
  }

  /** Calls the reader during every XADD, until the returned function is called. */
  onStreamEntry(reader: () => void): () => void {
    this.#streamReaders.add(reader);
    return () => void this.#streamReaders.delete(reader);
  }

  /** Saves the data. The returned function restarts the server from it, so that later writes are lost. */
  save(): () => void {
    const restore = this.keyspace.save();
    return () => {
      restore();
      this.#starts += 1;
    };
  }

  #dispatch(words: string[], mayWrite: boolean): Reply {
    const name = words[0] ?? '';
    const command = DATA_COMMANDS.get(name) ?? this.#commandNamed(name.toUpperCase());
    if (command.arity < 0 ? words.length < -command.arity : words.length !== command.arity)
      throw arityError(name.toLowerCase());
    if (command.writes && !mayWrite) throw new Error('ERR Write commands are not allowed from read-only scripts.');
    if (command === hashCommands.HSET && !this.#keyspace.has(words[1]!)) this.#micros += 1;
    if (command === streamCommands.XADD) for (const reader of this.#streamReaders) reader();
    return command.run(this.#keyspace, words[1]!, words.slice(2));
  }

  #commandNamed(name: string): Command {
    const command = DATA_COMMANDS.get(name) ?? this.#commands.get(name);
    if (command === undefined) throw new Error(`ERR unknown command '${name}'`);
    return command;
  }

  #serverCommands(): Commands {
    return {
      PING: reads(1, () => new Status('PONG')),
      TIME: reads(1, () => this.#time()),
      INFO: reads(-1, () => this.#info()),
      PUBLISH: reads(3, (_, channel, [message]) => {
        const subscribers = this.#channels.get(channel) ?? new Set();
        for (const subscriber of subscribers) subscriber(channel, message!);
        return subscribers.size;
      }),
      PUBSUB: reads(-3, (_, subcommand, args) => {
        if (subcommand === 'CHANNELS') return [...this.#channels.keys()].filter(matcher(args[0]!));
        if (subcommand !== 'NUMSUB') throw syntaxError(subcommand);
        return args.flatMap((channel) => [channel, this.#channels.get(channel)?.size ?? 0]);
      }),
    };
  }

  #time(): Reply {
    const { now } = this.#keyspace;
    if (now !== this.#countedMs) this.#micros = 0;
    this.#countedMs = now;
    return [String(Math.floor(now / 1000)), String((now % 1000) * 1000 + Math.min(this.#micros, 999))];
  }

  /** All sections, with the fields that Muster reads. */
  #info(): string {
    const id = String(this.#starts).padStart(40, '0');
    const limit = this.#limit;
    const memory =
      limit === undefined
        ? ['used_memory:0', 'maxmemory:0']
        : [`used_memory:${this.#keyspace.bytes + limit.otherBytes()}`, `maxmemory:${limit.maxBytes}`, 'embedded:1'];
    return [`run_id:${id}`, 'role:master', `master_replid:${id}`, ...memory, ''].join('\r\n');
  }
}
