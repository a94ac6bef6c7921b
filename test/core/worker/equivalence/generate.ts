// Generates a program from a seed.
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { type Block, type Named, type Operation, type Program, range, type Statement, type Work } from './program.js';

export interface Shape {
  readonly runsAs: Program['runsAs'];
  /** Approximate maximum number of operations in the program's source. */
  readonly size: number;
  /** The result and the effects do not depend on how long anything takes, and all times are short. For real clocks. */
  readonly isTimeless?: boolean;
  /** See Program.hasStamp. */
  readonly hasStamp?: true;
}

const MAX_DEPTH = 3;
const KINDS = {
  workflow: 'step step step task task fanOut sleep sleep event event receive receive approval decision',
  handler: 'task task task sleep sleep approval decision',
};

export const generate = (seed: number, shape: Shape): Program => new Generator(seed, shape).program();

class Generator {
  readonly #chance: Chance;
  readonly #shape: Shape;
  /** Each program uses only some kinds, so that operations of one kind often meet. */
  readonly #kinds: readonly Operation['kind'][];
  readonly #failureRate: number;
  #count = 0;
  /** A branch may still run after the statement that began it. */
  #hasStragglers = false;

  constructor(seed: number, shape: Shape) {
    const chance = Chance.of(seed, 'program');
    const kinds = KINDS[shape.runsAs].split(' ') as Operation['kind'][];
    this.#chance = chance;
    this.#shape = shape;
    this.#kinds = range(chance.from(3, 10)).map(() => chance.one(kinds));
    this.#failureRate = chance.one([0, 0.15, 0.4]);
  }

  program(): Program {
    const { runsAs, size } = this.#shape;
    const body: Statement[] = [];
    for (const count = this.#chance.from(Math.ceil(size / 2), size); this.#count < count;) {
      body.push(this.#statement(0));
      // The next attempt would also repeat the failures of stragglers, which no plain program does.
      if (runsAs === 'workflow' && !this.#hasStragglers && this.#chance.hit(0.15))
        body.push({ kind: 'flaky', name: `flaky${++this.#count}`, ms: this.#duration() });
    }
    if (this.#chance.hit(0.15)) body.push({ kind: 'throw' });
    return { runsAs, body, ...(this.#shape.hasStamp && { hasStamp: true }) };
  }

  #block(depth: number, min = 1): Block {
    const block = range(this.#chance.from(min, 2)).map(() => this.#statement(depth));
    return this.#chance.hit(this.#failureRate / 4) ? [...block, { kind: 'throw' }] : block;
  }

  #statement(depth: number): Statement {
    const chance = this.#chance;
    if (depth === MAX_DEPTH || this.#count >= this.#shape.size || chance.hit(0.3 + depth * 0.22))
      return this.#operation();
    const block = (min?: number): Block => this.#block(depth + 1, min);
    const branches = (): Block[] => range(chance.from(2, 3)).map(() => block());
    const kind = chance.one('loop if try try try finally later all allSettled race race any'.split(' '));
    if (kind === 'loop') return { kind, times: chance.from(2, 3), blocks: [block()] };
    if (kind === 'if') return { kind, blocks: [block(), block(0)] };
    if (kind === 'try') return { kind, blocks: [block(), block(0), chance.hit(0.3) ? block() : []] };
    if (kind === 'finally') return { kind, blocks: [block(), block()] };
    if (kind === 'allSettled') return { kind, blocks: branches() };
    const caught = (body: Block): Block => [{ kind: 'try', blocks: [body, [], []] }];
    if (this.#shape.isTimeless) {
      if (kind === 'all' || kind === 'later') return { kind: 'all', blocks: branches().map(caught) };
      const endless = { kind: 'sleep', name: `sleep${++this.#count}`, ms: 3_600_000 } as const;
      return { kind: kind as 'race' | 'any', blocks: [[endless], caught(block())] };
    }
    this.#hasStragglers = true;
    if (kind === 'later') return { kind, operation: this.#operation(), blocks: [block()] };
    return { kind: kind as 'all' | 'race' | 'any', blocks: branches() };
  }

  #operation(): Named {
    const chance = this.#chance;
    const kind = chance.one(this.#kinds);
    const name = `${kind}${++this.#count}`;
    switch (kind) {
      case 'step':
      case 'flaky':
        return { kind: 'step', name, ...this.#work(), ...(chance.hit(0.3) && { attempts: chance.from(2, 3) }) };
      case 'task':
        return { kind, name, ...this.#work() };
      case 'fanOut': {
        const tasks = range(chance.from(2, 4)).map(() => this.#work());
        return { kind, name, how: chance.one(['all', 'allSettled']), concurrency: chance.from(1, 3), tasks };
      }
      case 'sleep':
        return { kind, name, ms: this.#shape.isTimeless ? chance.one([5, 50, 1100]) : this.#duration() * 2 };
      case 'event':
        return { kind, name, ...this.#wait() };
      case 'receive': {
        if (this.#shape.isTimeless) return { kind, name, inbox: name, at: 0 };
        const poll = chance.hit(0.15) && { expiresMs: 0 };
        return { kind, name, inbox: chance.one(['a', 'a', 'b']), ...this.#wait(), ...poll };
      }
      default:
        return { kind, name, ...this.#wait(), ...(chance.hit(0.3) && { isRefused: true }) };
    }
  }

  #work(): Work {
    const chance = this.#chance;
    return {
      ms: this.#duration(),
      ...(chance.hit(this.#failureRate) && { failures: chance.from(1, 2) }),
      ...(this.#shape.runsAs === 'workflow' && chance.hit(0.4) && { undo: true }),
    };
  }

  #wait(): { readonly at?: number; readonly expiresMs?: number } {
    const chance = this.#chance;
    if (this.#shape.isTimeless) return chance.hit(0.3) ? { expiresMs: 50 } : { at: chance.from(0, 1500) };
    const at = chance.from(1, chance.one([3000, 12_000]));
    if (chance.hit(0.4)) return { at };
    return { expiresMs: chance.from(1, 6000), ...(chance.hit(0.8) && { at }) };
  }

  /** Includes ties, and times on both sides of the one after which the engine suspends a task. */
  #duration(): number {
    return this.#chance.from(0, this.#shape.isTimeless ? 30 : this.#chance.one([0, 50, 900, 3000, 3000]));
  }
}
